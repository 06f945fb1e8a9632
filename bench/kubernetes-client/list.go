package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
)

const (
	// pageSize is what the API server asks for at a time.
	pageSize = 500
	// listers list at a time, each again and again until it has seen so many pods.
	listers       = 5
	podsPerLister = 80_000
	listsMax      = 20
)

// list reads all pods page by page, all pages at the revision of the first; a call is a page.
func list(l *load, report *Report) error {
	calls := report.calls("list")
	l.repeat(func() {
		var at position
		for !at.isEnd {
			start := time.Now()
			next, err := l.listPage(at)
			calls.note(start, err)
			if err != nil {
				return
			}
			at = next
		}
	})
	return nil
}

// listStream reads all pods with one RangeStream; a call is a whole list.
func listStream(l *load, report *Report) error {
	calls := report.calls("list-stream")
	// The server's processor time is that of the whole phase, so this asks for one pod only.
	if err := l.stream(1, clientv3.WithLimit(1)); status.Code(err) == codes.Unimplemented {
		return fmt.Errorf("%w: RangeStream, which etcd has from 3.7 on", errMissing)
	}
	report.begin()
	l.repeat(func() {
		start := time.Now()
		calls.note(start, l.stream(l.Pods))
	})
	return nil
}

func (l *load) repeat(read func()) {
	lists := min(max(1, podsPerLister/l.Pods), listsMax)
	var group sync.WaitGroup
	for range listers {
		group.Go(func() {
			for range lists {
				read()
			}
		})
	}
	group.Wait()
}

// position is where a list goes on.
type position struct {
	next, left int
	revision   int64
	from       string
	isEnd      bool
}

func (l *load) listPage(at position) (position, error) {
	ctx, cancel := callContext()
	defer cancel()
	page, err := l.client.Kubernetes.List(ctx, l.pods.prefix, kubernetes.ListOptions{
		Revision: at.revision, Limit: pageSize, Continue: at.from,
	})
	if err != nil {
		return at, err
	}
	left := l.Pods - at.next
	if int(page.Count) != left || len(page.Kvs) != min(left, pageSize) {
		return at, fmt.Errorf("a page has %d of %d pods, not of %d", len(page.Kvs), page.Count, left)
	}
	if err := l.checkPods(page.Kvs, at.next); err != nil {
		return at, err
	}
	if at.revision == 0 {
		at.revision = page.Revision
	}
	at.next += len(page.Kvs)
	at.isEnd = at.next == l.Pods
	at.from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	return at, nil
}

// stream wants so many pods, from the first on.
func (l *load) stream(pods int, options ...clientv3.OpOption) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	stream, err := l.client.GetStream(ctx, l.pods.prefix, append(options, clientv3.WithPrefix())...)
	if err != nil {
		return err
	}
	next := 0
	for part := range stream {
		if err := part.Err(); err != nil {
			return err
		}
		if err := l.checkPods(part.Kvs, next); err != nil {
			return err
		}
		next += len(part.Kvs)
	}
	if next != pods {
		return fmt.Errorf("a stream has %d of %d pods", next, pods)
	}
	return nil
}

// checkPods wants the pods from number first on, one behind the other.
func (l *load) checkPods(kvs []*mvccpb.KeyValue, first int) error {
	for i, kv := range kvs {
		number, _, err := l.pods.check(kv)
		if err != nil {
			return err
		}
		if number != first+i {
			return errors.New("a list is not that of all pods in their order")
		}
	}
	return nil
}
