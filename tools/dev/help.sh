# ./dev help

verb_help() {
  cat <<'TEXT'
./dev COMMAND [...]     Every command installs what it needs and can be repeated.
                        Times are for 2 cores: the first run, then a run with warm caches.

Start here:
  demo --local          run the operator and a cluster as processes, and inject failures    10 min, 30 s
  demo                  the same on a Kubernetes that it starts; needs root                 15 min, 95 s
  demo [--local] down   stop and remove the demo                                            5 s
  build                 build the programs into build/bin                                   10 min, 1 s
  test                  run the tests that need only the build                              19 min, 5 min
  test cluster [NAME]   run one suite, or those of its tests whose name contains NAME       20 s
  fmt                   format your change                                                  1 min, 2 s
  tidy                  lint your change                                                    12 min, 1 min
  bench --quick         compare Fairlead with etcd in one small round
  package               build archives, Debian packages, images and charts                  20 min, 2 min

Setting up and building:
  help                  this text
  setup                 install what most commands need, including Go                       2 min, 1 s
      --build           only the packages for build, test and the local demo                1 min, 1 s
  build [PROGRAM ...]   build the product, or the named programs, into build/bin            10 min, 1 s

Demos:
  demo                  start Kubernetes, the operator and a cluster, and inject failures   15 min, 95 s
      --local [down]    without Kubernetes, root or Go: pods run as processes               10 min, 30 s
      --context NAME    on the existing Kubernetes cluster of a kubectl context
      down              stop and remove the demo                                            5 s

Formatting and linting:
  fmt [--check]         format the C++ and Python files that the linters cover              1 min, 2 s
  tidy                  check layers, purity, file sizes, scripts and GitHub workflows;
                        lint new files, and fail if one of them is not formatted            12 min, 1 min

Running many suites (e2e/testing.md describes the tiers; .ci/run is the gate):
  test [--seconds S]    the first run: unit tests, the simulator with fixed seeds (and new
                        ones for S seconds), cluster, long-running, backup and local        19 min, 5 min
      samples           the gate's part: long unit tests, fuzz corpora, regression seeds,
                        dev, released, charts, and samples of five other suites             12 min, 6 min
      external          suites that need third-party programs, git history or root: interop,
                        docs, examples, charts, released, and samples of the long suites    45 min, 12 min
      all               the first run with all of unit and sim, dev, external and io-threads
  nightly [PART ...]    the release tier: all suites, or the named parts                    15 h
      --daily           only the daily tier
      --since COMMIT    only the parts that the changes since COMMIT can affect
      --resume          skip the parts that have passed on the same sources
      --list            print the names of the selected parts

Testing the server and its tools:
  test
      unit              unit tests, the fuzz corpora, and a sample of the crash matrix      6 min
      cluster [NAME]    three members with TLS: watch, lease, v2, backup and restore        20 s
      long-running [NAME]
                        lock, elect, watch and make-mirror under faults                     1 min
      backup [NAME]     backups to a directory: corruption, links, mistyped flags           5 s
      replication [NAME]
                        standbys, and live migrations of etcd and kube-apiserver            3 min
      histories         100 generated sequences of backups, restores and promotions         5 min
      io-threads [NAME] cluster, long-running and replication with two I/O threads;
                        from three CPUs on, also without I/O threads                        5 min
      console [NAME]    the web console in Chromium                                         2 min
      discovery [--runs N] [--seed S]
                        100 bootstraps with a killed process, and simulated ones            5 min
      failpoints [NAME ...]
                        a panic and a delay at each failpoint (separate build)              10 min
      heavy [--short] [NAME]
                        heavy patterns of etcd's Go client on both servers; needs root      15 min; short 1 min
      soak [--short]    Kubernetes' mix with a standby, an archiver and repeated faults;
                        memory, open files and disk space must level off                    2 h; short 6 min
      memory [--short] [NAME]
                        members in control groups of 256 and 512 MiB; needs root            10 min; short 1 min

Simulating, fuzzing and sanitizing:
  sim [--seeds N] [--first-seed S] [--seconds S] [--jobs J]
                        run N random simulator seeds (default 200)                          1 min
      --seed S [--trace]
                        replay one seed                                                     1 s
      --replication     only the scenario with standby clusters
      --histories       only the sequences of backups, restores and promotions              10 s
      planted [--replication | --histories]
                        check that the simulator finds each planted bug (separate build)    5 min
  fuzz [NAME ...] [--seconds S]
                        run each fuzz target for S seconds (default 60)                     6 min after a build
  test
      sim [--seconds S] simulator seeds (default 150 s), and 300 with --histories
      --sanitize asan   unit tests and simulator seeds under ASan and UBSan                 60 min, 20 min
      --sanitize tsan   multithreaded tests and three real members under TSan               60 min, 10 min

Testing compatibility with etcd and with earlier releases:
  test
      interop [FOLDER | FILE] [NAME]
                        third-party clients, and comparisons with etcd                      10 min
      ctl               each fairleadctl command, compared with etcdctl and etcdutl         3 min
      conformance [--run REGEX] [--short] [--fresh] [--jobs N] [--ctl ours] [--server etcd] [--proxy]
                        etcd's black-box tests; etcd's own results are cached               20 min, 10 min
      conformance kubernetes [--server ours|etcd] [--run REGEX]
                        the storage tests of the Kubernetes API server                      5 min, 2 min
      clients [LANGUAGE] [--reference]
                        client libraries of six languages, optionally also on etcd          15 min, 3 min
      v2 [--sequences N] [--seed S | fresh] [--only PART[:N]] [--server etcd]
                        generated v2 requests, compared with etcd 3.5 and 3.4
                        (20,000 sequences take 5 min)                                       2 min, 30 s
      v2-clients [python-etcd | etcd-3.4 | etcdctl | ctdb] [--reference] [--short] [--run REGEX]
                        third-party tests and clients of the v2 API, on Fairlead or etcd    6 min, 2 min
      released [NAME]   compatibility with the data and interfaces of earlier releases      30 s
      swap [--short] [NAME]
                        replace etcd's members in place, in 200 random orders; needs root   25 min; short 3 min
      upgrade [--short] [NAME]
                        a rolling upgrade from each release, under load; backups and
                        standbys across an upgrade, and the way back to etcd                22 min, 3 min

Testing the operator:
  test
      local [NAME]      the operator without Kubernetes, and its demo                       40 s
      charts [NAME]     Helm charts and manifests: lint, schemas, every set of values       3 min, 15 s
      charts --rewrite  regenerate manifests/operator.yaml and the cluster chart's schema
      charts --live [KUBECONFIG]
                        install, upgrade and remove the charts on a temporary Kubernetes
                        cluster, or on an existing one without Fairlead                     6 min
      matrix            the operator's complete crash matrix, and each of its safety
                        rules broken on purpose (separate build)                            80 min after a build
  e2e smoke             run the demo's steps as a test, then remove everything              20 min, 3 min
      smoke --prebuilt  the same with Kubernetes, CoreDNS, Helm and etcdctl from conda-forge
      swap [NAME]       replace etcd's image under kubeadm and in a StatefulSet             20 min
      alerts            etcd's alert rules and dashboard on live clusters                   5 min
      operator [--oldest] [--short | NAME ...]
                        clusters scale and lose pods, disks and nodes under load            80 min; short 2 min
      operator --local [--short | NAME ...]
                        the scenarios that need no real node, without Kubernetes or root    25 min; short 2 min
      kube up [--store ours|etcd] [--nodes N] | down | env
                        start or stop only the Kubernetes cluster                           7 min, 20 s
      kube node NAME off | cut | on
                        power off, disconnect or restore a node                             3 s

Testing the documentation, other platforms and this script:
  test
      docs [NAME]       the commands, links and names in the documentation, including
                        the test on three hosts with systemd; needs root                    10 min
      commands [--short | ROW ...]
                        the rows of e2e/commands/plan.md, by name or by section             20 min; short 1 min
      examples [NAME]   the files in examples/, by name or by group                         1 min
      fresh [demo | test | cmake] [archive | clone] [debian13] [conda]
                        the README's quickstart, or cmake --install, at HEAD on a minimal
                        Debian; with conda as a user without root                           20 min each
      cross [NAME]      the other architecture under qemu: unit tests, simulator hashes,
                        a mixed cluster and moved data directories                          70 min
      dev [NAME]        this script and the test harness                                    20 s

Benchmarks:
  bench [--only PART] [--quick]
                        compare Fairlead with etcd 3.7.5 and write a report with plots      25 min
      --baseline COMMIT also compare with that commit; the limit is a 3% regression         35 min, 25 min
      --release COMMIT  also measure that commit, in turn, for the main targets             35 min, 30 min
      --merge           replace only the measured parts of an earlier report
      publish [--only PART] [--quick] [--render]
                        measure a clean commit, and write docs/performance/report.md
                        and the figures of the README                                       22 min
      kubernetes        replay Kubernetes' requests; find the most nodes sustained          20 min
      apiserver         run k8s.io/apiserver's storage benchmarks on Fairlead and etcd      6 min
      start [--rounds N] [--starts N]
                        time from startup to the first write; 1,000 starts and stops        2 min
      backup            backup and restore of 1 GiB, compared with a plain copy             2 min
      archive           a continuous backup's cost, lost writes and replay speed            3 min
      console           the web console's size, load times and effect on puts               6 min
      elections [--release COMMIT]
                        count elections with busy CPUs, slow disks and bad networks         36 min
      everyday [--release COMMIT]
                        CPU time and latency at 100 to 4,000 writes per second              8 min
      replication       a standby's lag and CPU cost, and the pause of a switchover         4 min
      sharing           a light caller beside a flood; the cost of quotas and the audit log 20 min
      swap              the pause when Fairlead replaces etcd, and the cost of an import    15 min
      v2 [--rounds N] [--seconds S] [--keys N]
                        CPU time per v2 write; the limit is 1/4 of etcd 3.5's               1 min
      zookeeper         compare with Debian's ZooKeeper, and update zookeeper.md            12 min

Releasing:
  image                 build the container images without Docker                           2 min, 10 s
      --dockerfile      build the Dockerfile with buildah and compare the images            15 min
  package               build archives, Debian packages, images, charts and an SBOM for
                        amd64 and arm64 into build/package                                  20 min, 2 min
      --arch amd64|arm64
                        only for this architecture                                          1 min after a build
      push REGISTRY/PATH [--plain-http] [--charts REGISTRY/PATH]
                        push the images and charts that are in build/package                10 s
      test [--arch ARCH]
                        install them on Debian 12 and 13, and on Kubernetes                 8 min after a build
  screenshots [DIR]     the README's picture of the console, or every page into DIR         2 min

In the Python suites, NAME selects the tests whose name contains it. Options go to pytest: -n 4 runs four tests in
parallel, and --collect-only lists them. See e2e/README.md.

Third-party programs are cached in ${FAIRLEAD_CACHE:-~/.cache/fairlead}; Go and ccache use their default caches.
FAIRLEAD_TOOLCHAIN=apt|conda|system selects where the compiler and libraries come from (docs/platforms.md).
With micromamba or conda in PATH, the demo installs Kubernetes and etcdctl; FAIRLEAD_PREBUILT=0 compiles them instead.
If another process holds a lock of apt, ./dev waits for up to ${FAIRLEAD_APT_WAIT:-900} seconds.
A running demo keeps its state in ${FAIRLEAD_STATE:-/var/lib/fairlead-demo}.
Each run writes its logs to a new directory in build/log.
TEXT
}
