package main

// This file starts and stops server processes.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

type serverKind string

const (
	fairlead serverKind = "Fairlead"
	etcd35   serverKind = "etcd 3.5"
	etcd34   serverKind = "etcd 3.4"

	idleConnections = 64
	startTimeout    = 2 * time.Minute
)

type server struct {
	kind                serverKind
	name, address, peer string
	clusterID           string
	idle                chan *connection
	mutation            *mutation
	log                 string
	process             *os.Process
	exited              chan struct{}
}

// launcher allocates ports and directories, starts servers, and kills them on close.
type launcher struct {
	programs map[serverKind]string
	dir      string

	mutex   sync.Mutex
	ports   []string
	started []*server
}

func (l *launcher) takeAddress() string {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if len(l.ports) == 0 {
		panic("not enough ports in --ports")
	}
	port := l.ports[0]
	l.ports = l.ports[1:]
	return "127.0.0.1:" + port
}

// startCluster starts a cluster and fills its event history.
func (l *launcher) startCluster(kind serverKind, size int, flags []string) ([]*server, error) {
	var members []*server
	var initial []string
	for i := range size {
		s := &server{kind: kind, name: fmt.Sprint("member-", i), address: l.takeAddress(), peer: "http://" + l.takeAddress(),
			idle: make(chan *connection, idleConnections), exited: make(chan struct{})}
		members, initial = append(members, s), append(initial, s.name+"="+s.peer)
	}
	for _, s := range members {
		if err := l.start(s, append([]string{"--initial-cluster", strings.Join(initial, ",")}, flags...)); err != nil {
			return nil, err
		}
	}
	for _, s := range members {
		if err := s.awaitFirstWrite(); err != nil {
			return nil, err
		}
	}
	return members, members[0].fillHistory()
}

func (l *launcher) start(s *server, flags []string) error {
	dir := filepath.Join(l.dir, strings.ReplaceAll(s.address, ":", "-"))
	s.log = dir + ".log"
	log, err := os.Create(s.log)
	if err != nil {
		return err
	}
	defer log.Close()
	client := "http://" + s.address
	flags = append(flags, "--name", s.name, "--data-dir", dir, "--unsafe-no-fsync", "--log-level", "error",
		"--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", s.peer, "--initial-advertise-peer-urls", s.peer)
	if s.kind != fairlead {
		flags = append(flags, "--enable-v2", "--logger", "zap")
	}
	command := exec.Command(l.programs[s.kind], flags...)
	command.Env = []string{"GOGC=400"} // do not inherit ETCD_ variables
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if err := command.Start(); err != nil {
		return err
	}
	s.process, l.started = command.Process, append(l.started, s)
	go func() {
		command.Wait()
		close(s.exited)
	}()
	return nil
}

func (s *server) awaitFirstWrite() error {
	for begin := time.Now(); time.Since(begin) < startTimeout && s.exitError() == nil; time.Sleep(100 * time.Millisecond) {
		if a, err := s.roundTrip(&message{method: "PUT", target: keysPrefix + "/first"}, 2*time.Second); err == nil && a.status/100 == 2 {
			s.clusterID = a.header("X-Etcd-Cluster-Id")
			return nil
		}
	}
	return fmt.Errorf("%s does not accept writes to %s; its log ends with:\n%s", s.kind, keysPrefix, s.logTail())
}

func (s *server) fillHistory() error {
	for i := range historyEvents + 1 {
		m := &message{method: "PUT", target: keysPrefix + "/first"}
		if i == historyEvents {
			m.method = "DELETE"
		}
		if a, err := s.roundTrip(m, requestTimeout); err != nil || a.status != 200 {
			return fmt.Errorf("%s: %s %s: %v %v", s.kind, m.method, m.target, a, err)
		}
	}
	return nil
}

// exitError returns nil while the process is running.
func (s *server) exitError() error {
	select {
	case <-s.exited:
		return fmt.Errorf("%s exited; its log ends with:\n%s", s.kind, s.logTail())
	default:
		return nil
	}
}

func (s *server) logTail() string {
	log, _ := os.ReadFile(s.log)
	return string(log[max(0, len(log)-2000):])
}

func stop(servers []*server) {
	for _, s := range servers {
		s.process.Kill()
		<-s.exited
	}
}

// close keeps the lock, so that nothing starts afterwards.
func (l *launcher) close() {
	l.mutex.Lock()
	stop(l.started)
	os.RemoveAll(l.dir)
}
