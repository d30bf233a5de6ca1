// Command v2 sends generated request sequences to the v2 APIs of Fairlead and etcd, and compares the responses. Run it
// with ./dev test v2. README.md describes what is compared.
package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

const sampleSequences = 1500

type options struct {
	sequences int
	seed      uint64
	subject   serverKind // if empty, each reference is compared with itself
	parts     []*part
	number    int // the only sequence to run, or -1 for all
	fullRun   bool
}

func main() {
	o, l, err := parseFlags()
	if err == nil {
		l.dir, err = os.MkdirTemp("", "fairlead-v2-")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "test v2:", err)
		os.Exit(2)
	}
	debug.SetGCPercent(800)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		<-signals
		l.close()
		os.Exit(130)
	}()

	fmt.Printf("   v2 differential test: seed %d\n", o.seed)
	r := &report{codes: map[string]int{}}
	var group sync.WaitGroup
	for _, p := range o.parts {
		group.Go(func() { p.run(l, o, r) })
	}
	group.Wait()
	l.close()
	r.summarize(o.fullRun && r.failed == 0)
	if r.failed > 0 {
		os.Exit(1)
	}
}

func parseFlags() (o options, l *launcher, err error) {
	flag.IntVar(&o.sequences, "sequences", sampleSequences, "total number of sequences across all parts")
	seed := flag.String("seed", "1", "a number, or 'fresh'")
	only := flag.String("only", "", "PART, or PART:N for its sequence N")
	subject := flag.String("server", "ours", "'etcd' compares etcd with itself")
	binary := flag.String("fairlead", "", "path of the fairlead binary")
	newer := flag.String("etcd35", "", "path of the etcd 3.5 binary")
	older := flag.String("etcd34", "", "path of the etcd 3.4 binary")
	ports := flag.String("ports", "", "free ports, separated by spaces")
	flag.Parse()
	l = &launcher{programs: map[serverKind]string{fairlead: *binary, etcd35: *newer, etcd34: *older}, ports: strings.Fields(*ports)}
	switch {
	case flag.NArg() > 0:
		return o, l, fmt.Errorf("unknown argument '%s'; expected --sequences N, --seed S, --only PART[:N] or --server etcd", flag.Arg(0))
	case o.sequences < 1:
		return o, l, errors.New("--sequences must be greater than 0")
	case *subject == "ours":
		o.subject = fairlead
	case *subject != "etcd":
		return o, l, fmt.Errorf("--server must be 'ours' or 'etcd', not '%s'", *subject)
	}
	if *seed == "fresh" {
		o.seed = uint64(rand.Uint32())
	} else if o.seed, err = strconv.ParseUint(*seed, 10, 64); err != nil {
		return o, l, fmt.Errorf("--seed must be a number or 'fresh', not '%s'", *seed)
	}
	o.fullRun = *only == "" && o.sequences >= sampleSequences
	err = o.selectParts(*only)
	return o, l, err
}

func (o *options) selectParts(only string) (err error) {
	name, number, hasNumber := strings.Cut(only, ":")
	var names []string
	for _, p := range parts {
		if p.subject == fairlead && o.subject != fairlead {
			continue
		}
		names = append(names, p.name)
		if only == "" || p.name == name {
			o.parts = append(o.parts, p)
		}
	}
	if len(o.parts) == 0 {
		return fmt.Errorf("unknown part '%s'; valid parts: %s", name, strings.Join(names, ", "))
	}
	if o.number = -1; hasNumber {
		if o.number, err = strconv.Atoi(number); err != nil || o.number < 0 || o.parts[0].check != nil {
			return fmt.Errorf("the part %s has no sequence '%s'", name, number)
		}
	}
	return nil
}
