// /metrics, the half that looks outward: other members, clients and their calls, the process.
#include "base/text.h"
#include "server/io/real/thread.h"
#include "server/net/server.h"
#include "server/node/node.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::telemetry {
namespace {

double number(uint64_t n) { return static_cast<double>(n); }

const char* kind_name(net::MethodKind kind) {
  switch (kind) {
    case net::MethodKind::kUnary:
      return "unary";
    case net::MethodKind::kClientStream:
      return "client_stream";
    case net::MethodKind::kServerStream:
      return "server_stream";
    case net::MethodKind::kBidi:
      return "bidi_stream";
  }
  return "";
}

// grpc-go's spelling of the codes, as its metrics have it.
std::string go_code(size_t code) {
  static constexpr const char* kNames[] = {
      "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
      "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
      "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
      "DataLoss", "Unauthenticated"};
  return kNames[code];
}

// One family of all peers at a time: that is the form of the page.
void add_peers(Page& page, const std::string& self, const std::map<MemberId, peer::PeerStats>& peers) {
  auto pair = [&](MemberId id) { return Labels{{"Local", self}, {"Remote", hex(id.value)}}; };
  page.gauge("etcd_network_known_peers", "The current number of known peers.", 1, {{"Local", self}, {"Remote", self}});
  for (const auto& [id, p] : peers)
    page.gauge("etcd_network_known_peers", "The current number of known peers.", 1, pair(id));
  for (const auto& [id, p] : peers)
    page.gauge("etcd_network_active_peers", "The current number of active peer connections.", p.connected, pair(id));
  for (const auto& [id, p] : peers)
    page.counter("etcd_network_disconnected_peers_total", "The total number of disconnected peers.",
                 number(p.disconnects), pair(id));
  for (const auto& [id, p] : peers)
    page.counter("etcd_network_peer_sent_bytes_total", "The total number of bytes sent to peers.", number(p.sent_bytes),
                 {{"To", hex(id.value)}});
  for (const auto& [id, p] : peers)
    page.counter("etcd_network_peer_received_bytes_total", "The total number of bytes received from peers.",
                 number(p.received_bytes), {{"From", hex(id.value)}});
  for (const auto& [id, p] : peers)
    page.counter("etcd_network_peer_sent_failures_total", "The total number of send failures from peers.",
                 number(p.send_failures), {{"To", hex(id.value)}});
  for (const auto& [id, p] : peers)
    page.counter("etcd_network_peer_received_failures_total", "The total number of receive failures from peers.",
                 number(p.receive_failures), {{"From", hex(id.value)}});
  for (const auto& [id, p] : peers)
    page.histogram("etcd_network_peer_round_trip_time_seconds", "Round-Trip-Time histogram between peers.",
                   p.round_trip_seconds, {{"To", hex(id.value)}});
  for (const auto& [id, p] : peers)
    page.counter("fairlead_peer_suspicions_total", "Times that the machine of a leader acknowledged no data.",
                 number(p.suspicions), {{"To", hex(id.value)}});
}

void add_snapshots(Page& page, const std::string& way, const char* label,
                   const std::map<MemberId, node::SnapshotStats>& snapshots) {
  std::string name = "etcd_network_snapshot_" + way;
  auto labels = [&](MemberId id) { return Labels{{label, hex(id.value)}}; };
  for (const auto& [id, s] : snapshots)
    page.counter(name + "_success", "Total number of successful snapshots.", number(s.succeeded), labels(id));
  for (const auto& [id, s] : snapshots)
    page.counter(name + "_failures", "Total number of failed snapshots.", number(s.failed), labels(id));
  for (const auto& [id, s] : snapshots)
    page.gauge(name + "_inflights_total", "Number of snapshot transfers in progress.", number(s.in_flight), labels(id));
  for (const auto& [id, s] : snapshots)
    page.histogram(name + "_total_duration_seconds", "Total latency distributions of snapshots.", s.seconds,
                   labels(id));
}

// A received snapshot is written to the disk while it comes, so receiving and saving are one figure.
void add_saved_snapshots(Page& page, const std::map<MemberId, node::SnapshotStats>& received) {
  auto all = node::SnapshotStats().seconds;
  for (const auto& [id, s] : received) {
    for (size_t i = 0; i < all.counts.size(); ++i) all.counts[i] += s.seconds.counts[i];
    all.count += s.seconds.count;
    all.sum += s.seconds.sum;
  }
  page.histogram("etcd_snap_db_save_total_duration_seconds", "The total latency distributions of v3 snapshot save",
                 all);
}

void add_clients(Page& page, const net::ServerStats& s) {
  page.counter("etcd_network_client_grpc_received_bytes_total", "The total number of bytes received from clients.",
               number(s.received_bytes));
  page.counter("etcd_network_client_grpc_sent_bytes_total", "The total number of bytes sent to clients.",
               number(s.sent_bytes));
  page.gauge("fairlead_connections", "Open client connections.", number(s.connections_open));
  page.gauge("fairlead_websockets", "Open WebSockets of the gateway.", number(s.websockets_open));
  page.counter("fairlead_connections_dropped_total",
               "Client connections closed for exceeding a limit or sending an invalid frame.",
               number(s.connections_dropped));
  page.counter("fairlead_requests_delayed_total", "Times that flow control made a large request wait for earlier ones.",
               number(s.requests_delayed));
  page.gauge("fairlead_send_queue_bytes", "Response bytes not yet written to a socket.", number(s.queued_bytes));
}

void add_io_threads(Page& page, const net::Server& server) {
  const std::vector<io::Thread*>& threads = server.options().io_threads;
  page.gauge("fairlead_io_threads", "Number of I/O threads.", number(threads.size()));
  page.counter("fairlead_io_throttled_total",
               "Times that an I/O thread paused a client connection because the event loop was behind.",
               number(server.stats().reads_throttled));
  const auto add_cpu = [&](const std::string& thread, double seconds) {
    page.counter("fairlead_thread_cpu_seconds_total", "CPU time used by the event loop and by each I/O thread.",
                 seconds, {{"thread", thread}});
  };
  add_cpu("event_loop", io::this_thread_cpu_seconds());
  for (size_t i = 0; i < threads.size(); ++i) add_cpu("io_" + std::to_string(i), threads[i]->cpu_seconds());
  std::map<std::string, io::Mailbox::Stats> sums = {{"event_loop", {}}, {"io_thread", {}}};
  const auto add = [](io::Mailbox::Stats& sum, const io::Mailbox::Stats& one) {
    sum.queued_tasks += one.queued_tasks;
    sum.wakeups += one.wakeups;
  };
  for (io::Thread* thread : threads) {
    add(sums["event_loop"], thread->to_event_loop().stats());
    add(sums["io_thread"], thread->to_thread().stats());
  }
  for (const auto& [to, sum] : sums)
    page.gauge("fairlead_io_queue_length", "Messages waiting between the event loop and the I/O threads.",
               number(sum.queued_tasks), {{"to", to}});
  for (const auto& [to, sum] : sums)
    page.counter("fairlead_io_wakeups_total",
                 "Times that the event loop woke an I/O thread, or an I/O thread woke the event loop.",
                 number(sum.wakeups), {{"to", to}});
}

}  // namespace

void add_network_metrics(Page& page, const node::Node& node, const net::Server* server) {
  add_peers(page, hex(node.member_id().value), node.transport().stats());
  add_snapshots(page, "send", "To", node.stats().snapshots_to);
  add_snapshots(page, "receive", "From", node.stats().snapshots_from);
  add_saved_snapshots(page, node.stats().snapshots_from);
  if (!server) return;
  add_clients(page, server->stats());
  add_io_threads(page, *server);
}

void add_call_metrics(Page& page, const net::Router& router, bool handling) {
  auto labels = [](const net::Router::Route& r) {
    return Labels{{"grpc_method", r.method}, {"grpc_service", r.service}, {"grpc_type", kind_name(r.kind)}};
  };
  for (const auto& r : router.routes())
    page.counter("grpc_server_started_total", "Total number of RPCs started on the server.", number(r->stats.started),
                 labels(*r));
  for (const auto& r : router.routes()) {
    for (size_t code = 0; code < r->stats.handled.size(); ++code) {
      Labels l = labels(*r);
      l.insert(l.begin(), {"grpc_code", go_code(code)});
      page.counter("grpc_server_handled_total",
                   "Total number of RPCs completed on the server, regardless of success or failure.",
                   number(r->stats.handled[code]), l);
    }
  }
  for (const auto& r : router.routes())
    page.counter("grpc_server_msg_received_total", "Total number of RPC stream messages received on the server.",
                 number(r->stats.messages_received), labels(*r));
  for (const auto& r : router.routes())
    page.counter("grpc_server_msg_sent_total", "Total number of gRPC stream messages sent by the server.",
                 number(r->stats.messages_sent), labels(*r));
  if (!handling) return;
  for (const auto& r : router.routes())
    page.histogram(
        "grpc_server_handling_seconds",
        "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.",
        net::kHandlingBucketsSeconds, r->stats.handling_buckets, r->stats.handling_seconds_sum, labels(*r));
}

void add_process_metrics(Page& page, const io::ProcessStats& p) {
  page.gauge("os_fd_used", "The number of used file descriptors.", number(p.files_open));
  page.gauge("os_fd_limit", "The file descriptor limit.", number(p.files_max));
  page.counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.", p.cpu_seconds);
  page.gauge("process_open_fds", "Number of open file descriptors.", number(p.files_open));
  page.gauge("process_max_fds", "Maximum number of open file descriptors.", number(p.files_max));
  page.gauge("process_resident_memory_bytes", "Resident memory size in bytes.", number(p.resident_bytes));
  page.gauge("fairlead_memory_limit_bytes",
             "The smaller of the machine's memory and the memory limit of this process's cgroup, if it has one.",
             number(p.memory_max_bytes));
  page.gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.", number(p.virtual_bytes));
  page.gauge("process_virtual_memory_max_bytes", "Maximum amount of virtual memory available in bytes.",
             number(p.virtual_bytes_max));
  page.gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.",
             p.start_unix_seconds);
  page.counter("process_network_receive_bytes_total", "Number of bytes received by the process's network.",
               number(p.network_received_bytes));
  page.counter("process_network_transmit_bytes_total", "Number of bytes sent by the process's network.",
               number(p.network_sent_bytes));
}

}  // namespace fairlead::telemetry
