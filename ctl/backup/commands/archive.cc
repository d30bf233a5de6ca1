// Implements `snapshot archive`, with its metrics and status page.
#include <future>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "base/time.h"
#include "ctl/backup/archiver/archiver.h"
#include "ctl/backup/commands/commands.h"
#include "ctl/cli/result_file.h"
#include "ctl/snapshot/local.h"
#include "ctl/stream/process.h"
#include "ctl/stream/sources/any_source.h"
#include "server/net/server.h"

namespace fairlead::ctl {

namespace {

std::string archive_metrics(archive::Session& session, const archive::Report& r) {
  std::string page;
  const auto add = [&](const std::string& name, const char* help, auto value) {
    page += "# HELP " + name + " " + help + "\n# TYPE " + name +
            (name.ends_with("_total") ? " counter\n" : " gauge\n") + name + " " + std::to_string(value) + "\n";
  };
  add("fairlead_archive_lag_seconds", "Writes up to this old may be missing from the store.",
      static_cast<double>(session.env.now_ms() - session.safe_at) / 1000);
  add("fairlead_archive_first_timestamp_seconds", "The first recoverable time, or 0.", r.first_ms / 1000);
  add("fairlead_archive_last_timestamp_seconds", "The last recoverable time, or 0.", r.last_ms / 1000);
  add("fairlead_archive_last_gap_timestamp_seconds", "When the newest gap ended or damage was found, or 0.",
      r.last_gap_ms / 1000);
  add("fairlead_archive_other_histories", "Current timelines in the archive that are not the source's.",
      r.other_histories);
  add("fairlead_archive_stored_bytes", "The size of the archive.", r.bytes);
  add("fairlead_archive_queued_bytes", "Changes that wait for their upload.", session.queued_bytes.load());
  add("fairlead_archive_errors_total", "Failed attempts to read the source or use the store.", session.errors.load());
  return page;
}

// The operator copies these fields to a cluster's status, which has whole seconds.
std::string archive_status(archive::Session& session, const archive::Report& r, const std::string& url) {
  nlohmann::json status = {{"location", url},
                           {"lagSeconds", (session.env.now_ms() - session.safe_at) / 1000},
                           {"gaps", r.gaps},
                           {"error", session.recent_error()}};
  if (r.last_ms != 0)
    status.update({{"firstRecoverableTime", format_rfc3339({std::min(r.first_ms + 999, r.last_ms) / 1000})},
                   {"lastRecoverableTime", format_rfc3339({r.last_ms / 1000})}});
  if (r.other_histories != 0) status["otherHistories"] = r.other_histories;
  if (r.last_gap_ms != 0) status["lastGapTime"] = format_rfc3339({r.last_gap_ms / 1000});
  return status.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string default_archive_name(Process& process, const ClientOptions& options) {
  GrpcConnection cluster("endpoint", options);
  pb::StatusResponse member;
  const Status status = replicator::retry_for(process, INT64_MAX, [&] {
    return cluster.invoke("/etcdserverpb.Maintenance/Status", pb::StatusRequest(), member);
  });
  if (!status.is_ok()) fail_backup(archive::source_error(status));
  return hex(member.header().cluster_id());
}

Status run_with_metrics(const std::string& address, archive::Session& session, archive::Archiver& archiver,
                        const std::string& url) {
  net::Router router;
  router.set_http([&](const net::HttpRequest& request, net::HttpReplyPtr reply) {
    if (request.path == "/metrics")
      return reply->send(net::plain_text(200, archive_metrics(session, archiver.report())));
    if (request.path != "/status") return reply->send(net::page_not_found());
    reply->send(net::HttpResponse::json(200, archive_status(session, archiver.report(), url)));
  });
  net::ServerOptions options;
  options.connections_max = 64;
  net::Server server(local_world(), options);
  Result<std::string> bound = server.listen(address.starts_with(':') ? "[::]" + address : address, router);
  if (!bound.is_ok() && address.starts_with(':')) bound = server.listen("0.0.0.0" + address, router);
  if (!bound.is_ok()) return invalid_argument("--listen-metrics: " + message_of(bound.status()));
  std::future<Status> result = std::async(std::launch::async, [&] { return archiver.run(); });
  while (result.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
    local_loop().run_turn(100 * io::kMillisecond);
  return result.get();
}

void archive_changes(Context& c) {
  begin_result(c, backup::Reason::kError);
  const ClientOptions options = client_options(c);
  const auto ms = [&](const char* flag, int64_t min) {
    if (c.given(flag) && c.nanos(flag) < min * kNanosPerMs)
      fail(kExitBadArgs, std::string("--") + flag + " must be at least " + format_duration(min * kNanosPerMs));
    return c.nanos(flag) / kNanosPerMs;
  };
  if (options.endpoints.empty()) fail(kExitBadArgs, "--endpoints needs the client endpoints of the cluster");
  if (c.text("to").empty()) fail(kExitBadArgs, "--to needs a location: s3://BUCKET/PREFIX or a directory");
  check_save_flags(c);
  Process process;
  archive::Session session{process, interrupted, unix_ms};
  session.upload_interval_ms = ms("upload-interval", 100);
  archive::Archiver::Options settings{"", ms("recovery-window", 1000), {ms("base-interval", 1000)}};
  if (c.on("unencrypted") && c.given("encryption-key-file"))
    fail(kExitBadArgs, "--unencrypted and --encryption-key-file are mutually exclusive");
  settings.generations.read_key = backup::key_reader(c.text("encryption-key-file"), encryption_key(c));
  settings.generations.unencrypted = c.on("unencrypted");
  const backup::Location location = open_location(c, c.text("to"));
  const std::string name = c.given("name") ? c.text("name") : default_archive_name(process, options);
  session.open_store = [&] { return open_location(c, c.text("to")).store; };
  session.open_source = [&] {
    struct Owner {
      Owner(Process& env, const ClientOptions& client, const AnySource::Options& how)
          : connection("source", client), source(env, connection, how) {}
      GrpcConnection connection;
      AnySource source;
    };
    const auto owner =
        std::make_shared<Owner>(process, options, AnySource::Options{c.on("drop-v2"), "archive " + name});
    return std::shared_ptr<replicator::Source>(owner, &owner->source);
  };
  const std::string root = location.dir() + name;
  settings.root = root + "/";
  archive::Archiver archiver(session, settings);
  if (!c.text("listen-metrics").empty()) archiver.read_lag();
  catch_signals();
  const std::string address = c.text("listen-metrics"), url = location.store->url(root);
  if (const Status status = address.empty() ? archiver.run() : run_with_metrics(address, session, archiver, url);
      !status.is_ok())
    fail_backup(status);
  write_result(archive_status(session, archiver.report(), url));
}

}  // namespace

void add_archive_verb(Command& snapshot) {
  add_save_flags(snapshot.add("archive --to <url>", "Saves every change continuously, for restores to any second",
                              archive_changes))
      .flag(Kind::kString, "to", "", "location of the archive: s3://BUCKET/PREFIX or a directory")
      .flag(Kind::kString, "name", "", "the name that groups this cluster's backups (default: the cluster ID)")
      .flag(Kind::kDuration, "upload-interval", "5s", "longest time that a change waits for its upload")
      .flag(Kind::kDuration, "base-interval", "24h", "time between base backups")
      .flag(Kind::kDuration, "recovery-window", "0s",
            "remove what a restore to this long ago does not need (default: keep everything)")
      .flag(Kind::kString, "listen-metrics", "", "serve /metrics and /status on this [HOST]:PORT")
      .flag(Kind::kBool, "unencrypted", "false", "continue an encrypted archive without encryption")
      .flag(Kind::kBool, "drop-v2", "false", "accept an etcd with v2 keys, which are not archived")
      .exact_arguments(0);
}

}  // namespace fairlead::ctl
