// v2 sends generated sequences of requests to the v2 API of Fairlead and of etcd, and compares the answers.
// ./dev test v2 builds and starts it; README.md says what is compared.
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
	subject   serverKind // empty: each reference plays against itself
	parts     []*part
	number    int // of the only sequence, or -1
	whole     bool
}

func main() {
	o, l, err := parseFlags()
	if err == nil {
		l.folder, err = os.MkdirTemp("", "fairlead-v2-")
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

	fmt.Printf("   v2 beside etcd: seed %d\n", o.seed)
	r := &report{codes: map[string]int{}}
	var group sync.WaitGroup
	for _, p := range o.parts {
		group.Go(func() { p.run(l, o, r) })
	}
	group.Wait()
	l.close()
	r.summarize(o.whole && r.failed == 0)
	if r.failed > 0 {
		os.Exit(1)
	}
}

func parseFlags() (o options, l *lab, err error) {
	flag.IntVar(&o.sequences, "sequences", sampleSequences, "how many, over all parts")
	seed := flag.String("seed", "1", "a number, or 'fresh'")
	only := flag.String("only", "", "PART, or PART:N for its sequence N")
	subject := flag.String("server", "ours", "'etcd' compares etcd with itself")
	ours := flag.String("fairlead", "", "the program")
	newer := flag.String("etcd35", "", "the program")
	older := flag.String("etcd34", "", "the program")
	ports := flag.String("ports", "", "free ports, separated by spaces")
	flag.Parse()
	l = &lab{programs: map[serverKind]string{fairlead: *ours, etcd35: *newer, etcd34: *older}, ports: strings.Fields(*ports)}
	switch {
	case flag.NArg() > 0:
		return o, l, fmt.Errorf("'%s' is unknown; there are --sequences N, --seed S, --only PART[:N] and --server etcd", flag.Arg(0))
	case o.sequences < 1:
		return o, l, errors.New("--sequences needs a number above 0")
	case *subject == "ours":
		o.subject = fairlead
	case *subject != "etcd":
		return o, l, fmt.Errorf("--server is 'ours' or 'etcd', not '%s'", *subject)
	}
	if *seed == "fresh" {
		o.seed = uint64(rand.Uint32())
	} else if o.seed, err = strconv.ParseUint(*seed, 10, 64); err != nil {
		return o, l, fmt.Errorf("--seed is a number or 'fresh', not '%s'", *seed)
	}
	o.whole = *only == "" && o.sequences >= sampleSequences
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
		return fmt.Errorf("no part is called '%s'; there are: %s", name, strings.Join(names, ", "))
	}
	if o.number = -1; hasNumber {
		if o.number, err = strconv.Atoi(number); err != nil || o.number < 0 || o.parts[0].check != nil {
			return fmt.Errorf("the part %s has no sequence '%s'", name, number)
		}
	}
	return nil
}
