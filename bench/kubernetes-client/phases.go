package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// phases of a load, by their names. All but clean and create need the pods that create makes.
var phases = map[string]func(*load, *Report) error{
	"clean":          clean,
	"create":         create,
	"update":         update,
	"update-watched": func(l *load, r *Report) error { return updateWatched(l, r, ownStreams) },
	"update-shared":  func(l *load, r *Report) error { return updateWatched(l, r, sharedStream) },
	"list":           list,
	"list-stream":    listStream,
	"get":            get,
	"steady":         steady,
}

// getsPerPod makes the read phase as long as the others: a read is at least twice as fast as a
// write.
const (
	getsPerPod = 2
	getsMax    = 100_000
)

// clean removes all that this program, or one before it that was cut, has put.
func clean(l *load, _ *Report) error {
	ctx, cancel := callContext()
	defer cancel()
	if l.lease != clientv3.NoLease {
		if _, err := l.client.Revoke(ctx, l.lease); err != nil {
			return err
		}
		l.lease = clientv3.NoLease
	}
	_, err := l.client.Delete(ctx, l.Prefix, clientv3.WithPrefix())
	return err
}

// create makes the nodes' leases, then the pods.
func create(l *load, report *Report) error {
	l.each(report.calls("register"), l.Nodes, func(ctx context.Context, i int) error {
		return l.nodes.create(ctx, l.client, i)
	})
	report.begin()
	l.each(report.calls("create"), l.Pods, func(ctx context.Context, i int) error {
		return l.pods.create(ctx, l.client, i)
	})
	return nil
}

// update changes each pod once, in an order of its own.
func update(l *load, report *Report) error {
	order := l.shuffled()
	l.each(report.calls("update"), len(order), func(ctx context.Context, i int) error {
		_, err := l.pods.update(ctx, l.client, order[i], i)
		return err
	})
	return nil
}

func get(l *load, report *Report) error {
	order := l.shuffled()
	l.each(report.calls("get"), min(getsPerPod*len(order), getsMax), func(ctx context.Context, i int) error {
		return l.pods.get(ctx, l.client, order[i%len(order)])
	})
	return nil
}

func (l *load) shuffled() []int {
	return rand.New(rand.NewPCG(l.Seed, 1)).Perm(l.Pods)
}

// each makes count calls, of which every worker has one under way.
func (l *load) each(calls *Calls, count int, call func(ctx context.Context, i int) error) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(l.Workers, count) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				ctx, cancel := callContext()
				start := time.Now()
				calls.note(start, call(ctx, i))
				cancel()
			}
		})
	}
	workers.Wait()
}
