// make-mirror: copies a prefix to another cluster and then follows its changes, revision by revision.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <random>

#include "base/units.h"
#include "ctl/cli/go_format.h"
#include "ctl/client/address.h"
#include "ctl/client/watch_stream.h"
#include "ctl/verbs/verbs.h"

namespace fairlead::ctl {
namespace {

constexpr int64_t kPageKeys = 1000;
constexpr int kReportSeconds = 30;

[[noreturn]] void fail_mirror_loop() {
  fail(kExitBadArgs,
       "the destination is the source, so the mirror would copy its own writes. Use another cluster, or a "
       "--dest-prefix outside --prefix");
}

// Cluster IDs do not decide this: clusters that were started with the same flags have the same ID.
bool is_same_cluster(Client& a, Client& b) {
  std::random_device random;
  pb::LeaseGrantRequest probe;
  probe.set_id(std::uniform_int_distribution<int64_t>(1)(random));
  probe.set_ttl(10);
  pb::LeaseGrantResponse granted;
  if (!b.call<pb::Lease>(&pb::Lease::Stub::LeaseGrant, probe, &granted, false).ok()) return false;
  pb::LeaseTimeToLiveRequest query;
  query.set_id(probe.id());
  pb::LeaseTimeToLiveResponse found;
  return a.call<pb::Lease>(&pb::Lease::Stub::LeaseTimeToLive, query, &found, true).ok() && found.grantedttl() > 0;
}

class Mirror {
 public:
  Mirror(Context& c, Client& from, Client& to) : from_(from), to_(to) {
    prefix_ = c.text("prefix");
    to_prefix_ = c.text("dest-prefix");
    if (c.on("no-dest-prefix")) {
      if (!to_prefix_.empty())
        fail(kExitBadArgs, "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    } else if (to_prefix_.empty()) {
      to_prefix_ = prefix_;
    }
    ops_max_ = static_cast<int>(c.number("max-txn-ops"));
    revision_ = std::max<int64_t>(c.number("rev") - 1, 0);
    if (to_prefix_.starts_with(prefix_) && std::ranges::count(from.endpoints(), to.endpoints()[0]) > 0)
      fail_mirror_loop();
  }

  void run() {
    std::thread([this] {
      while (true) {
        sleep(kReportSeconds);
        printf("%lld\n", static_cast<long long>(copied_.load()));
        flush_output();
      }
    }).detach();
    if (revision_ == 0 && !speaks_as_etcd) warn_of_existing_keys();
    if (revision_ == 0) copy_all();
    follow();
  }

 private:
  std::string moved(const std::string& key) const {
    return key.starts_with(prefix_) ? to_prefix_ + key.substr(prefix_.size()) : key;
  }
  std::string end() const { return prefix_.empty() ? std::string(1, '\0') : prefix_end(prefix_); }

  // Checks once, before the first write inside the source prefix. The source had `key` at `revision`; comparing it
  // distinguishes two namespaces of one cluster.
  void check_for_loop(const std::string& key, int64_t revision) {
    if (!moved(key).starts_with(prefix_) || std::exchange(loop_checked_, true)) return;
    pb::RangeRequest request;
    request.set_key(key);
    request.set_revision(revision);
    pb::RangeResponse source, destination;
    if (to_.call<pb::KV>(&pb::KV::Stub::Range, request, &destination, true, false).ok() && !destination.kvs().empty() &&
        from_.call<pb::KV>(&pb::KV::Stub::Range, request, &source, true, false).ok() && !source.kvs().empty() &&
        source.kvs(0).mod_revision() == destination.kvs(0).mod_revision() && is_same_cluster(from_, to_))
      fail_mirror_loop();
  }

  // The first copy only puts keys, because the destination may have other writers.
  void warn_of_existing_keys() {
    pb::RangeRequest request;
    request.set_key(to_prefix_.empty() ? std::string(1, '\0') : to_prefix_);
    request.set_range_end(to_prefix_.empty() ? request.key() : prefix_end(to_prefix_));
    request.set_count_only(true);
    pb::RangeResponse existing;
    if (to_.call<pb::KV>(&pb::KV::Stub::Range, request, &existing, true).ok() && existing.count() > 0)
      fprintf(stderr,
              "Warning: the destination already has %s with this prefix. Keys that were deleted from the source while "
              "no mirror was running stay there. Delete the prefix first, or resume with --rev\n",
              format_count(existing.count(), "key").c_str());
  }

  // The state at one revision, page by page.
  void copy_all() {
    pb::RangeRequest request;
    request.set_key(prefix_.empty() ? std::string(1, '\0') : prefix_);
    request.set_range_end(end());
    request.set_limit(kPageKeys);
    bool more = true;
    while (more) {
      pb::RangeResponse page;
      must(from_.call<pb::KV>(&pb::KV::Stub::Range, request, &page, true, false));
      if (revision_ == 0) revision_ = page.header().revision();
      request.set_revision(revision_);
      for (const auto& kv : page.kvs()) {
        check_for_loop(kv.key(), revision_);
        pb::PutRequest put;
        put.set_key(moved(kv.key()));
        put.set_value(kv.value());
        pb::PutResponse done;
        must(to_.call<pb::KV>(&pb::KV::Stub::Put, put, &done, false, false));
        ++copied_;
      }
      more = page.more();
      if (more) request.set_key(page.kvs().rbegin()->key() + std::string(1, '\0'));
    }
  }

  void flush(pb::TxnRequest& txn) {
    if (txn.success_size() == 0) return;
    pb::TxnResponse done;
    must(to_.call<pb::KV>(&pb::KV::Stub::Txn, txn, &done, false, false));
    txn.Clear();
  }

  // The changes of one revision go into one transaction, unless they are more than one holds.
  void apply(const pb::WatchResponse& response) {
    pb::TxnRequest txn;
    int64_t last = 0;
    for (const auto& event : response.events()) {
      if ((last != 0 && event.kv().mod_revision() > last) || txn.success_size() == ops_max_) flush(txn);
      last = event.kv().mod_revision();
      check_for_loop(event.kv().key(), event.type() == mvccpb::Event::DELETE ? last - 1 : last);
      auto* op = txn.add_success();
      if (event.type() == mvccpb::Event::DELETE) {
        op->mutable_request_delete_range()->set_key(moved(event.kv().key()));
      } else {
        op->mutable_request_put()->set_key(moved(event.kv().key()));
        op->mutable_request_put()->set_value(event.kv().value());
      }
      ++copied_;
    }
    flush(txn);
  }

  [[noreturn]] void follow() {
    pb::WatchCreateRequest request;
    request.set_key(prefix_.empty() ? std::string(1, '\0') : prefix_);
    request.set_range_end(end());
    request.set_start_revision(revision_ + 1);
    WatchStream stream(from_);
    stream.add(request, [this](const pb::WatchResponse& response) {
      if (response.compact_revision() != 0) fail(kExitError, "etcdserver: mvcc: required revision has been compacted");
      if (response.canceled()) fail(kExitError, response.cancel_reason());
      apply(response);
      return true;
    });
    fail(kExitError, error_text(stream.run()));
  }

  Client& from_;
  Client& to_;
  std::string prefix_, to_prefix_;
  bool loop_checked_ = false;
  int ops_max_ = 128;
  int64_t revision_ = 0;
  std::atomic<int64_t> copied_{0};
};

void make_mirror(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "make-mirror takes one destination argument");
  ClientOptions there = client_options(c);
  there.endpoints = {c.args()[0]};
  check_endpoints(there.endpoints, "the destination");
  there.tls = {};
  there.tls.cert = c.text("dest-cert");
  there.tls.key = c.text("dest-key");
  there.tls.cacert = c.text("dest-cacert");
  there.tls.insecure_transport = c.on("dest-insecure-transport");
  there.token.clear();
  there.user = c.text("dest-user");
  there.password = c.text("dest-password");
  if (size_t colon = there.user.find(':'); there.password.empty() && !there.user.empty()) {
    there.password = colon == std::string::npos ? ask_password("Destination Password: ") : there.user.substr(colon + 1);
    there.user = there.user.substr(0, colon);
  }
  Client to(std::move(there));
  Client from = make_client(c);
  Mirror(c, from, to).run();
}

}  // namespace

void add_mirror_verb(Command& root) {
  root.add("make-mirror [options] <destination>", "Makes a mirror at the destination etcd cluster", make_mirror)
      .flag(Kind::kString, "prefix", "", "Key-value prefix to mirror")
      .flag(Kind::kInt, "rev", "0", "Specify the kv revision to start to mirror")
      .flag(Kind::kUint, "max-txn-ops", "128",
            "Maximum number of operations permitted in a transaction during syncing updates.")
      .flag(Kind::kString, "dest-prefix", "",
            "destination prefix to mirror a prefix to a different prefix in the destination cluster")
      .flag(Kind::kBool, "no-dest-prefix", "false", "mirror key-values to the root of the destination cluster")
      .flag(Kind::kString, "dest-cert", "",
            "Identify secure client using this TLS certificate file for the destination cluster")
      .flag(Kind::kString, "dest-key", "", "Identify secure client using this TLS key file")
      .flag(Kind::kString, "dest-cacert", "", "Verify certificates of TLS enabled secure servers using this CA bundle")
      .flag(Kind::kBool, "dest-insecure-transport", "true", "Disable transport security for client connections")
      .flag(Kind::kString, "dest-user", "",
            "Destination username[:password] for authentication (prompt if password is not supplied)")
      .flag(
          Kind::kString, "dest-password", "",
          "Destination password for authentication (if this option is used, --user option shouldn't include password)");
}

}  // namespace fairlead::ctl
