package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
)

const (
	// renewEvery is how often a kubelet renews the lease of its node.
	renewEvery = 10 * time.Second
	// caches follow the pods in the steady phase, one of each API server.
	caches = 3
	// eventSeconds is how long Kubernetes keeps an event.
	eventSeconds = 3600
	// callsMax are under way at most; later ones wait, and their time counts from when they were due.
	callsMax = 10_000
)

// Shares of the calls that are no renewals.
const (
	updateShare = 0.6
	getShare    = 0.3
	eventShare  = 0.09
	listShare   = 0.01
)

// source is one kind of calls at a steady pace.
type source struct {
	kind      string
	perSecond float64
	call      func(ctx context.Context, i int) error
}

// steady makes calls at a given rate, whether or not the server keeps up: an open loop, in which each
// latency counts from the moment at which the call was due.
func steady(l *load, report *Report) error {
	renewals := float64(l.Nodes) / renewEvery.Seconds()
	others := l.RatePerSecond - renewals
	if others <= 0 {
		return errors.New("the rate is below that at which the nodes renew their leases")
	}
	if err := l.grantLease(); err != nil {
		return err
	}
	writes := int(others*updateShare*l.Seconds) + 1
	watchers, err := l.watch(caches, writes, ownStreams, report.calls("event"))
	if err != nil {
		return err
	}
	defer watchers.close()
	var conflicts atomic.Int64
	l.play(report, []source{
		{"renew", renewals, func(ctx context.Context, i int) error {
			_, err := l.nodes.update(ctx, l.client, i%l.Nodes, i)
			return err
		}},
		{"update", others * updateShare, func(ctx context.Context, i int) error {
			watchers.write(i)
			lost, err := l.pods.update(ctx, l.client, rand.IntN(l.Pods), i)
			conflicts.Add(int64(lost))
			return err
		}},
		{"get", others * getShare, func(ctx context.Context, _ int) error {
			return l.pods.get(ctx, l.client, rand.IntN(l.Pods))
		}},
		{"create", others * eventShare, func(ctx context.Context, _ int) error {
			return l.createEvent(ctx)
		}},
		{"list", others * listShare, func(context.Context, int) error {
			first := rand.IntN(l.Pods)
			_, err := l.listPage(position{next: first, from: l.pods.key(first)})
			return err
		}},
	})
	report.end()
	report.Figures["conflicts"] = float64(conflicts.Load())
	watchers.wait(len(report.Calls["update"].Samples) / 2)
	return nil
}

// play starts the calls of every source when they are due, and returns when all have ended. It also
// notes by how much it starts them late: that part of a latency passes before the server hears of it.
func (l *load) play(report *Report, sources []source) {
	var schedules, calls sync.WaitGroup
	places := make(chan struct{}, callsMax)
	delays := report.calls("client delay")
	report.begin()
	began := time.Now()
	for _, source := range sources {
		noted := report.calls(source.kind)
		schedules.Go(func() {
			for i := range int(source.perSecond * l.Seconds) {
				due := began.Add(time.Duration(float64(i) / source.perSecond * float64(time.Second)))
				time.Sleep(time.Until(due))
				places <- struct{}{}
				calls.Go(func() {
					delays.note(due, nil)
					ctx, cancel := callContext()
					defer cancel()
					noted.note(due, source.call(ctx, i))
					<-places
				})
			}
		})
	}
	schedules.Wait()
	calls.Wait()
}

func (l *load) grantLease() error {
	if l.lease != clientv3.NoLease {
		return nil
	}
	ctx, cancel := callContext()
	defer cancel()
	granted, err := l.client.Grant(ctx, eventSeconds)
	if err != nil {
		return err
	}
	l.lease = granted.ID
	return nil
}

// createEvent puts an object that expires with its lease, under a name that no event had before.
func (l *load) createEvent(ctx context.Context) error {
	key := fmt.Sprintf("%sevents/default/%016x", l.Prefix, rand.Uint64())
	put, err := l.client.Kubernetes.OptimisticPut(ctx, key, l.pods.value(0, 0), 0,
		kubernetes.PutOptions{LeaseID: l.lease})
	if err != nil {
		return err
	}
	if !put.Succeeded {
		return errors.New("an event was there before it was created")
	}
	return nil
}
