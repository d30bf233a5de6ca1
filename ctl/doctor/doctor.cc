// doctor: looks at everything that makes clusters fail, and says of each whether it is well and what to do.
#include <fcntl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <thread>

#include "base/text.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/print.h"
#include "ctl/cli/progress.h"
#include "ctl/client/client.h"
#include "ctl/client/wire.h"
#include "ctl/doctor/screen.h"
#include "ctl/doctor/verbs.h"

namespace fairlead::ctl {
namespace {

using Steady = std::chrono::steady_clock;

// The local measurement: at most so many writes of so many bytes, for at most so long.
constexpr int kDiskWritesMax = 256;
constexpr size_t kDiskWriteBytes = 8192;
constexpr std::chrono::seconds kDiskTimeMax{5};
constexpr std::chrono::seconds kHandshakeTimeout{5};

// Into a file of its own beside the data, which is gone before anything is written to it.
DiskProbe probe_disk(const std::string& folder) {
  DiskProbe probe;
  probe.folder = folder;
  std::string path = folder + "/doctor-XXXXXX";
  int fd = mkostemp(path.data(), O_CLOEXEC);
  if (fd < 0) {
    probe.error = strerror(errno);
    return probe;
  }
  unlink(path.c_str());
  std::string block(kDiskWriteBytes, 'd');
  auto end = Steady::now() + kDiskTimeMax;
  Progress bar(kDiskWritesMax, bar_text);
  for (int i = 0; i < kDiskWritesMax && (i == 0 || Steady::now() < end); ++i) {
    auto begin = Steady::now();
    if (write(fd, block.data(), block.size()) != static_cast<ssize_t>(block.size()) || fdatasync(fd) != 0) {
      probe.error = strerror(errno);
      break;
    }
    probe.seconds.push_back(std::chrono::duration<double>(Steady::now() - begin).count());
    bar.show(static_cast<uint64_t>(i) + 1);
  }
  close(fd);
  std::sort(probe.seconds.begin(), probe.seconds.end());
  return probe;
}

SeenCertificate look_at(const std::string& where, const std::string& url, const TlsOptions& tls) {
  SeenCertificate seen{where, url, {}, "", ""};
  Address address = parse_address(url, wants_tls(tls));
  Result<std::unique_ptr<Wire>> wire = Wire::open(address, tls, Steady::now() + kHandshakeTimeout);
  if (!wire.is_ok()) {
    seen.error = std::string(wire.status().message());
    return seen;
  }
  seen.chain = (*wire)->certificates();
  seen.verify = (*wire)->verify();
  seen.wrong_name = (*wire)->wrong_name();
  return seen;
}

SeenCertificate look_at_file(const std::string& flag, const std::string& file) {
  SeenCertificate seen{flag + " " + file, "", read_certificates(file), "", ""};
  if (seen.chain.empty()) seen.error = "the file contains no certificate";
  return seen;
}

// Of each member the one it shows to clients and the one it shows to members; of ours, the files.
std::vector<SeenCertificate> see_certificates(const Survey& survey, const TlsOptions& tls) {
  std::vector<SeenCertificate> seen;
  auto client_side = [&](const MemberView& v) {
    if (v.endpoint.empty() || !parse_address(v.endpoint, wants_tls(tls)).secure) return;
    SeenCertificate client = look_at(v.name() + ", clients", v.endpoint, tls);
    // Who does not answer at all is said elsewhere.
    if (v.answers || !client.chain.empty()) seen.push_back(std::move(client));
  };
  for (const MemberView& v : survey.strangers) client_side(v);
  for (const MemberView& v : survey.members) {
    client_side(v);
    for (const std::string& url : v.member.peerurls()) {
      if (!url.starts_with("https://")) continue;
      SeenCertificate peer = look_at(v.name() + ", members", url, tls);
      peer.verify.clear();  // members may have an authority of their own, which is not this tool's to know
      // Its peer URL may be in a network that is closed to clients.
      if (peer.error.empty()) seen.push_back(std::move(peer));
    }
  }
  if (!tls.cert.empty()) seen.push_back(look_at_file("--cert", tls.cert));
  if (!tls.cacert.empty()) seen.push_back(look_at_file("--cacert", tls.cacert));
  return seen;
}

// A member opens its client port only after it has joined a quorum, so a wrong peer certificate looks like a dead member.
void check_peer_port(const MemberView& member, const std::string& peer_url, TlsOptions tls, Findings& out) {
  tls.server_name.clear();
  const SeenCertificate seen = look_at(member.name(), peer_url, tls);
  if (seen.chain.empty()) return;
  if (!seen.wrong_name.empty())
    out.push_back(
        {"peers", Level::kFail, member.name(),
         "runs, but has the wrong peer certificate for " + peer_url + ": " + seen.wrong_name,
         "the other members reject it if they connect by that name: issue a certificate for the host of its peer URL"});
  else if (!member.answers)
    out.push_back({"peers", Level::kFail, member.name(), "answers at " + peer_url + ", but serves no clients",
                   "it has probably not joined a quorum; the members' logs say if they reject its certificate (" +
                       seen.chain.front().subject +
                       "), for example because of --peer-cert-allowed-cn or --peer-cert-allowed-hostname"});
}

Findings check_peer_ports(const Survey& survey, const TlsOptions& tls) {
  Findings out;
  for (const MemberView& v : survey.members)
    for (const std::string& url : v.member.peerurls())
      if (url.starts_with("https://") && (!v.answers || v.status.leader() == 0)) check_peer_port(v, url, tls, out);
  if (survey.have_list) return out;
  // Without a list of members, only the convention is known: the peer port follows the client port.
  for (const MemberView& v : survey.strangers) {
    Address peer = parse_address(v.endpoint, false);
    const auto port = parse_integer<uint16_t>(peer.port);
    if (v.answers || !port || lower_case(v.error).find("connection refused") == std::string::npos) continue;
    peer.port = std::to_string(*port + 1);
    check_peer_port(v, "https://" + peer.text(), tls, out);
  }
  return out;
}

void doctor(Context& c) {
  Format format = screen_format(c);
  ClientOptions options = client_options(c);
  Limits limits = limits_of(c);
  std::string token;
  Survey before = take_survey(options, survey_options(c), token);
  auto begin = Steady::now();
  Findings more = check_peer_ports(before, options.tls);
  if (std::string folder = c.text("data-dir"); !folder.empty()) more.push_back(judge_disk(probe_disk(folder), limits));
  auto seen = see_certificates(before, options.tls);
  std::this_thread::sleep_until(begin + std::chrono::nanoseconds(c.nanos("sample")));
  Survey now = take_survey(options, survey_options(c), token);

  Findings findings = judge_service(now, limits);
  for (Finding& f : judge_health(now, &before, limits)) findings.push_back(std::move(f));
  for (Finding& f : judge_certificates(seen, limits, time(nullptr))) findings.push_back(std::move(f));
  for (Finding& f : more) findings.push_back(std::move(f));
  const size_t fails = count_findings(findings, Level::kFail), warns = count_findings(findings, Level::kWarn);
  print_report(findings, format);
  if (fails > 0 || (warns > 0 && c.on("strict"))) leave(kExitError);
}

}  // namespace

void add_doctor_verb(Command& root) {
  Command& verb =
      root.add("doctor", "Checks disks, clocks, network, certificates, quotas and versions for problems", doctor);
  verb.describe(
      "Checks the cluster for common causes of outages and suggests a fix for each problem. The checks cover members, "
      "quorum, leader, alarms, quota, clocks, disks, network latency, certificates, versions, file descriptors, "
      "memory, compaction and unpromoted learners.\n\nThe cluster's data is not changed. Exits with 1 if there is an "
      "error (with --strict, also a warning), and with 0 otherwise.");
  add_survey_flags(verb);
  verb.flag(Kind::kDuration, "sample", "3s", "how long to sample latencies")
      .flag(Kind::kString, "data-dir", "", "measure fsync latency in this local directory, for at most five seconds")
      .flag(Kind::kBool, "strict", "false", "also exit with 1 on warnings");
}

}  // namespace fairlead::ctl
