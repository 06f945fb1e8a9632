package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
)

// Settings say whom to load, and how large the cluster is that does it.
type Settings struct {
	// Endpoints of one cluster, each a URL.
	Endpoints []string `json:"endpoints"`
	TLS       *TLS     `json:"tls"`
	// User is empty where nobody logs in.
	User     string `json:"user"`
	Password string `json:"password"`
	// Prefix of every key; what lies under it belongs to this program.
	Prefix string `json:"prefix"`
	Nodes  int    `json:"nodes"`
	Pods   int    `json:"pods"`
	// PodBytes is the size of a pod's value.
	PodBytes int `json:"podBytes"`
	// Workers make calls at a time, each its next one when the last has ended.
	Workers int `json:"workers"`
	// Watchers follow all pods while these are updated.
	Watchers int `json:"watchers"`
	// RatePerSecond and Seconds are those of the steady phase.
	RatePerSecond float64 `json:"ratePerSecond"`
	Seconds       float64 `json:"seconds"`
	Seed          uint64  `json:"seed"`
}

// TLS proves the server and, where asked for, the client; PEM.
type TLS struct {
	CA         string `json:"ca"`
	Cert       string `json:"cert"`
	Key        string `json:"key"`
	SkipVerify bool   `json:"skipVerify"`
}

// callTimeout ends a call that gets no response; a busy server responds long before it.
const callTimeout = time.Minute

// load is one client of one cluster, as the API server has one for each kind of object, and what it
// knows of the cluster's keys.
type load struct {
	Settings
	client *kubernetes.Client
	pods   *objects
	nodes  *objects
	// lease of the events in the steady phase; one serves for many, as in the API server.
	lease clientv3.LeaseID
}

func newLoad(settings Settings) (*load, error) {
	config, err := settings.TLS.config()
	if err != nil {
		return nil, err
	}
	client, err := kubernetes.New(clientv3.Config{
		Endpoints:            settings.Endpoints,
		TLS:                  config,
		Username:             settings.User,
		Password:             settings.Password,
		DialTimeout:          20 * time.Second,
		DialKeepAliveTime:    30 * time.Second,
		DialKeepAliveTimeout: 10 * time.Second,
	})
	if err != nil {
		return nil, err
	}
	return &load{
		Settings: settings,
		client:   client,
		pods: newObjects(settings.Prefix+"pods/default/pod-", population{
			count: settings.Pods, valueBytes: settings.PodBytes, seed: settings.Seed,
		}),
		nodes: newObjects(settings.Prefix+"leases/kube-node-lease/node-", population{
			count: settings.Nodes, valueBytes: nodeLeaseBytes, seed: settings.Seed + 1,
		}),
	}, nil
}

func (l *load) close() {
	// The process is about to exit, so nothing could be done about an error on closing.
	_ = l.client.Close()
}

// config is nil for plain text.
func (t *TLS) config() (*tls.Config, error) {
	if t == nil {
		return nil, nil
	}
	config := &tls.Config{InsecureSkipVerify: t.SkipVerify}
	if t.CA != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(t.CA)) {
			return nil, errors.New("the authority's certificate is no PEM")
		}
	}
	if t.Cert == "" {
		return config, nil
	}
	pair, err := tls.X509KeyPair([]byte(t.Cert), []byte(t.Key))
	if err != nil {
		return nil, fmt.Errorf("the client's certificate: %w", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

func callContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), callTimeout)
}
