package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/v3/kubernetes"
)

// objects are the keys of one kind, of which this process is the only writer. It remembers the revision
// of each, as the API server's cache does.
type objects struct {
	// prefix of the keys, before the number.
	prefix string
	population
	// revisions of the newest write of each that was acknowledged.
	revisions []atomic.Int64
	bodies    []byte
}

type population struct {
	count, valueBytes int
	seed              uint64
}

// A value is "NUMBER SEQUENCE BODY": of which object, and which write of its phase.
const (
	numberBytes    = 8
	sequenceBytes  = 12
	headBytes      = numberBytes + 1 + sequenceBytes + 1
	bodies         = 64
	nodeLeaseBytes = 300
)

func newObjects(prefix string, of population) *objects {
	o := &objects{prefix: prefix, population: of, revisions: make([]atomic.Int64, of.count)}
	source := rand.New(rand.NewPCG(of.seed, 0))
	o.bodies = make([]byte, bodies*of.valueBytes)
	for i := range o.bodies {
		o.bodies[i] = byte(' ' + source.IntN(95))
	}
	return o
}

func (o *objects) key(number int) string {
	return fmt.Sprintf("%s%0*d", o.prefix, numberBytes, number)
}

// value of an object at its write with this sequence.
func (o *objects) value(number, sequence int) []byte {
	head := fmt.Sprintf("%0*d %0*d ", numberBytes, number, sequenceBytes, sequence)
	return append(append(make([]byte, 0, o.valueBytes), head...), o.body(number)...)
}

func (o *objects) body(number int) []byte {
	start := number % bodies * o.valueBytes
	return o.bodies[start+headBytes : start+o.valueBytes]
}

// check returns the sequence of a value, or what is wrong with it.
func (o *objects) check(kv *mvccpb.KeyValue) (number, sequence int, err error) {
	key := string(kv.Key)
	if !strings.HasPrefix(key, o.prefix) {
		return 0, 0, fmt.Errorf("%s is none of the keys", key)
	}
	number, err = strconv.Atoi(key[len(o.prefix):])
	if err != nil || number >= o.count {
		return 0, 0, fmt.Errorf("%s is none of the keys", key)
	}
	isWhole := len(kv.Value) == o.valueBytes &&
		string(kv.Value[:numberBytes]) == key[len(o.prefix):] &&
		bytes.Equal(kv.Value[headBytes:], o.body(number))
	if !isWhole {
		return 0, 0, errors.New("a value is not the one that was put")
	}
	sequence, err = strconv.Atoi(string(kv.Value[numberBytes+1 : headBytes-1]))
	return number, sequence, err
}

// create puts an object that must not be there yet.
func (o *objects) create(ctx context.Context, client *kubernetes.Client, number int) error {
	put, err := client.Kubernetes.OptimisticPut(
		ctx, o.key(number), o.value(number, 0), 0, kubernetes.PutOptions{})
	if err != nil {
		return err
	}
	if !put.Succeeded {
		return errors.New("an object was there before it was created")
	}
	o.revisions[number].Store(put.Revision)
	return nil
}

// update is Kubernetes' GuaranteedUpdate: it puts at the cached revision, and on a conflict retries
// at the newer revision that the server returned. It returns the number of conflicts.
func (o *objects) update(
	ctx context.Context, client *kubernetes.Client, number, sequence int,
) (conflicts int, err error) {
	known := o.revisions[number].Load()
	for {
		put, err := client.Kubernetes.OptimisticPut(ctx, o.key(number), o.value(number, sequence),
			known, kubernetes.PutOptions{GetOnFailure: true})
		if err != nil {
			return conflicts, err
		}
		if put.Succeeded {
			if put.Revision <= known {
				return conflicts, errors.New("the revision of a put is not above that before")
			}
			o.learn(number, put.Revision)
			return conflicts, nil
		}
		if put.KV == nil || put.KV.ModRevision <= known {
			return conflicts, errors.New("a put at the newest revision was refused")
		}
		conflicts++
		known = put.KV.ModRevision
	}
}

// learn keeps the newest revision, whichever of two responses comes first.
func (o *objects) learn(number int, revision int64) {
	for {
		known := o.revisions[number].Load()
		if known >= revision || o.revisions[number].CompareAndSwap(known, revision) {
			return
		}
	}
}

// get reads an object, which must be as new as the last write that was acknowledged before.
func (o *objects) get(ctx context.Context, client *kubernetes.Client, number int) error {
	known := o.revisions[number].Load()
	got, err := client.Kubernetes.Get(ctx, o.key(number), kubernetes.GetOptions{})
	if err != nil {
		return err
	}
	if got.KV == nil {
		return errors.New("an object is missing")
	}
	if got.KV.ModRevision < known {
		return errors.New("an object is older than an answered write")
	}
	_, _, err = o.check(got.KV)
	return err
}
