package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// progressEvery is how often the API server asks for the progress of a watch while somebody waits.
	progressEvery = 100 * time.Millisecond
	// eventsWithin is how long the last events may take behind the last write.
	eventsWithin = time.Minute
)

// streams says how many watches share a gRPC stream: the client opens one for each set of metadata.
type streams func(watcher int) string

func ownStreams(watcher int) string { return strconv.Itoa(watcher) }
func sharedStream(int) string       { return "shared" }

// audience is a number of watches on all pods. It takes a write as arrived when the last of them has it.
type audience struct {
	load   *load
	size   int
	events *Calls
	// Of every write of the phase: when it began, and how many have seen it.
	begun []atomic.Int64
	seen  []atomic.Int32
	// Writes that all have seen, and progress notifications.
	arrived  atomic.Int64
	progress atomic.Int64
	contexts []context.Context
	cancel   context.CancelFunc
	done     sync.WaitGroup
}

// watch opens the watches, and returns when the server has created all.
func (l *load) watch(size, writes int, of streams, events *Calls) (*audience, error) {
	ctx, cancel := context.WithCancel(context.Background())
	a := &audience{
		load: l, size: size, events: events, cancel: cancel,
		begun: make([]atomic.Int64, writes), seen: make([]atomic.Int32, writes),
	}
	created := make(chan error, size)
	known := map[string]bool{}
	for i := range size {
		name := of(i)
		own := clientv3.WithRequireLeader(metadata.AppendToOutgoingContext(ctx, "stream", name))
		if !known[name] {
			known[name] = true
			a.contexts = append(a.contexts, own)
		}
		channel := l.client.Watch(own, l.pods.prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(),
			clientv3.WithProgressNotify(), clientv3.WithCreatedNotify())
		a.done.Go(func() { a.follow(channel, created) })
	}
	late := time.After(callTimeout)
	for range size {
		select {
		case err := <-created:
			if err != nil {
				a.close()
				return nil, err
			}
		case <-late:
			a.close()
			return nil, fmt.Errorf("%d watches were not created in time", size)
		}
	}
	a.done.Go(func() { a.askForProgress(ctx) })
	return a, nil
}

// askForProgress goes round the streams, as many API servers do together.
func (a *audience) askForProgress(ctx context.Context) {
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if err := a.load.client.RequestProgress(a.contexts[i%len(a.contexts)]); err != nil && ctx.Err() == nil {
			a.events.note(time.Now(), err)
		}
	}
}

// write must be called before each write, with that write's sequence number.
func (a *audience) write(sequence int) {
	a.begun[sequence].Store(time.Now().UnixNano())
}

func (a *audience) follow(channel clientv3.WatchChan, created chan<- error) {
	var newest int64
	for response := range channel {
		if err := response.Err(); err != nil {
			// Pass the error to the caller, in case it is still waiting for the watch to be
			// created.
			select {
			case created <- err:
			default:
			}
			a.events.note(time.Now(), err)
			return
		}
		if response.Created {
			created <- nil
			continue
		}
		if response.IsProgressNotify() {
			a.progress.Add(1)
			// All up to this revision has been sent: an older event would be missing in a cache.
			newest = max(newest, response.Header.Revision)
			continue
		}
		for _, event := range response.Events {
			if event.Kv.ModRevision <= newest {
				a.events.note(time.Now(), errLate)
			}
			newest = max(newest, event.Kv.ModRevision)
			if err := a.take(event); err != nil {
				a.events.note(time.Now(), err)
			}
		}
	}
}

var errLate = errors.New("an event came behind a newer one, or behind a progress that included it")

// take counts an event whose old and new values are right.
func (a *audience) take(event *clientv3.Event) error {
	if event.PrevKv == nil || event.PrevKv.Version != event.Kv.Version-1 {
		return errors.New("an event has not the value before it")
	}
	if _, _, err := a.load.pods.check(event.PrevKv); err != nil {
		return err
	}
	_, sequence, err := a.load.pods.check(event.Kv)
	if err != nil {
		return err
	}
	if sequence >= len(a.seen) {
		return errors.New("an event of a write that was not made")
	}
	if int(a.seen[sequence].Add(1)) == a.size {
		a.events.note(time.Unix(0, a.begun[sequence].Load()), nil)
		a.arrived.Add(1)
	}
	return nil
}

// wait blocks until every watch has seen that many writes and a progress notification has arrived.
func (a *audience) wait(writes int) {
	end := time.Now().Add(eventsWithin)
	for int(a.arrived.Load()) < writes || a.progress.Load() == 0 {
		if time.Now().After(end) {
			a.events.note(end, fmt.Errorf("%d of %d writes came to all watches, with %d notes of progress",
				a.arrived.Load(), writes, a.progress.Load()))
			return
		}
		time.Sleep(time.Millisecond)
	}
}

func (a *audience) close() {
	a.cancel()
	a.done.Wait()
}

// watchedMax is the most pods that are updated while they are watched: every watch gets each pod
// twice, with its old and its new value.
const watchedMax = 2000

func updateWatched(l *load, report *Report, of streams) error {
	writes := min(l.Pods, watchedMax)
	events := report.calls("event")
	watchers, err := l.watch(l.Watchers, writes, of, events)
	if err != nil {
		return err
	}
	defer watchers.close()
	order := l.shuffled()
	calls := report.calls("update")
	report.begin()
	l.each(calls, writes, func(ctx context.Context, i int) error {
		watchers.write(i)
		_, err := l.pods.update(ctx, l.client, order[i], i)
		return err
	})
	report.end()
	watchers.wait(len(calls.Samples) / 2)
	events.Count = writes * l.Watchers
	events.Seconds = time.Since(report.began).Seconds()
	return nil
}
