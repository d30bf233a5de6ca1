// Package testserver takes the place of the one that Kubernetes' storage tests start an etcd inside of their own
// process with: here it is a process of its own, the program that FAIRLEAD_STORE names. Same functions, same options.
package testserver

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

const (
	startMax = 60 * time.Second
	stopMax  = 10 * time.Second
)

// Pods returns the size of the benchmarks' data set.
func Pods(b *testing.B) int {
	pods, err := strconv.Atoi(os.Getenv("FAIRLEAD_PODS"))
	if err != nil {
		b.Fatalf("FAIRLEAD_PODS: %v", err)
	}
	return pods
}

// NewTestConfig is what a test may change before it starts its server.
func NewTestConfig(t testing.TB) *embed.Config {
	config := embed.NewConfig()
	config.Dir = filepath.Join(t.TempDir(), "data")
	client, peer := freeURL(t), freeURL(t)
	config.ListenClientUrls, config.AdvertiseClientUrls = []url.URL{client}, []url.URL{client}
	config.ListenPeerUrls, config.AdvertisePeerUrls = []url.URL{peer}, []url.URL{peer}
	config.InitialCluster = config.InitialClusterFromName(config.Name)
	return config
}

// RunEtcd starts a server for the length of the test, and returns a client of it.
func RunEtcd(t testing.TB, config *embed.Config) *kubernetes.Client {
	t.Helper()
	if config == nil {
		config = NewTestConfig(t)
	}
	endpoint, peer := config.ListenClientUrls[0].String(), config.ListenPeerUrls[0].String()
	var said strings.Builder
	server := exec.Command(os.Getenv("FAIRLEAD_STORE"), "--name", config.Name, "--data-dir", config.Dir,
		"--listen-client-urls", endpoint, "--advertise-client-urls", endpoint,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", config.InitialCluster,
		"--quota-backend-bytes", strconv.FormatInt(config.QuotaBackendBytes, 10),
		"--watch-progress-notify-interval", config.WatchProgressNotifyInterval.String(), "--log-level", "warn")
	server.Stdout, server.Stderr = &said, &said
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatalf("FAIRLEAD_STORE: %v", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Wait() }()
	t.Cleanup(func() { stop(t, server, ended, &said) })

	// gRPC would wait a second after a refused connection.
	for begin := time.Now(); len(ended) == 0 && time.Since(begin) < startMax; time.Sleep(5 * time.Millisecond) {
		if connection, err := net.Dial("tcp", config.ListenClientUrls[0].Host); err == nil {
			connection.Close()
			break
		}
	}
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{endpoint}, DialTimeout: startMax})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() }) // Open streams would delay etcd's shutdown.
	ctx, cancel := context.WithTimeout(context.Background(), startMax)
	defer cancel()
	for {
		one, done := context.WithTimeout(ctx, time.Second)
		_, err = client.KV.Get(one, "ready")
		done()
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("the server is not ready: %v", err)
		}
		time.Sleep(10 * time.Millisecond)
	}
	// The tests look at what was called.
	recorder := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV = storagetesting.NewKVRecorder(client.KV, recorder)
	client.Kubernetes = recorder
	return client
}

func stop(t testing.TB, server *exec.Cmd, ended <-chan error, said *strings.Builder) {
	_ = server.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-ended:
		state := server.ProcessState
		// etcd raises the signal again after a graceful shutdown.
		if err != nil && state.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
			t.Errorf("the server ended with %v:\n%s", err, said)
		}
		if _, ok := t.(*testing.B); ok {
			fmt.Printf("store CPU: %d ns\n", state.UserTime()+state.SystemTime())
		}
	case <-time.After(stopMax):
		_ = server.Process.Kill()
		t.Errorf("the server did not stop within %v", stopMax)
	}
}

func freeURL(t testing.TB) url.URL {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return url.URL{Scheme: "http", Host: listener.Addr().String()}
}
