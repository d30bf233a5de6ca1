"""Checks that the current build still has the public interface of every earlier release."""

from harness import ROOT, programs
from promises import Promises

# These names do not exist. A probe that finds one of them would accept any name.
INVENTED = {
    "flag no-such-thing",
    "flag of gateway no-such-thing",
    "variable ETCD_NO_SUCH_THING",
    "config key no-such-thing",
    "config key socket-options.no-such-thing",
    "verb fairleadctl no-such-thing",
    "page on the client port /no/such/thing",
    "gateway /v3/no/such/thing",
    "rpc /etcdserverpb.KV/NoSuchThing",
    "metric no_such_thing gauge",
    "operator --no-such-thing",
}


def test_no_public_name_was_removed(private_network, work, record_property):
    wanted = {line for file in ROOT.glob("e2e/released/*/promises.txt") for line in file.read_text().splitlines()}
    assert wanted
    found = Promises(ROOT, programs.BIN, work, wanted | INVENTED).all()
    assert not INVENTED & found
    removed = sorted(wanted - found)
    assert not removed, "\n".join(removed)
    record_property("names", len(wanted))
