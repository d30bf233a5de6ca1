#include "server/tls/handshakes.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "base/join.h"

namespace fairlead::tls {
namespace {

constexpr std::string_view kPlainHttpAnswer =
    "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";

bool looks_like_http1(std::string_view first) {
  return !first.empty() && std::isupper(static_cast<unsigned char>(first[0])) && !first.starts_with("PRI");
}

}  // namespace

Handshakes::Handshakes(const io::World& world, size_t fresh_max, size_t begun_max)
    : world_(world), fresh_max_(fresh_max), begun_max_(begun_max) {}

Handshakes::~Handshakes() {
  if (timer_) world_.loop->cancel_timer(timer_);
}

void Handshakes::stop() {
  fresh_.clear();
  begun_.clear();
  count();
}

void Handshakes::accept(std::unique_ptr<io::Stream> stream, const ListenOptions& listen, Done done) {
  if (fresh_.size() >= fresh_max_ && !push_out(fresh_)) {
    ++stats_.pushed_out;
    return;  // closed
  }
  Place place = fresh_.emplace(fresh_.end());
  place->listen = &listen;
  place->done = std::move(done);
  place->since = world_.loop->now();
  place->number = ++last_number_;
  place->stream = Stream::server(*world_.loop, std::move(stream), listen.context, listen.gate,
                                 [this, place](HandshakeResult result) { ended(place, result); });
  count();
  arm();
}

// The oldest that costs nothing but room: its client has said nothing for the longest time.
bool Handshakes::push_out(std::list<Pending>& from) {
  for (Place place = from.begin(); place != from.end(); ++place) {
    if (place->stream->working() || place->checking_host) continue;
    if (place->linger_until == 0) ++stats_.pushed_out;
    erase(place);
    return true;
  }
  return false;
}

// From now on it holds OpenSSL's memory.
void Handshakes::begun(Place place) {
  if (std::exchange(place->begun, true)) return;
  begun_.splice(begun_.end(), fresh_, place);  // the place stays the same
  if (begun_.size() > begun_max_) push_out(begun_);
}

void Handshakes::ended(Place place, HandshakeResult result) {
  if (result == HandshakeResult::kWaiting) return begun(place);
  if (result == HandshakeResult::kFailed) {
    ++stats_.failed;
    return reject(place, place->stream->error());
  }
  if (result == HandshakeResult::kPlain) {
    if (place->listen->also_plain) return serve(place);
    ++stats_.not_tls;
    return refuse_plain(place);
  }
  if (place->listen->check_address) return check_address(place);
  serve(place);
}

// etcd's rule: a certificate without names may come from anywhere; else the address must be one of its addresses or
// belong to one of its names.
void Handshakes::check_address(Place place) {
  const Peer& peer = place->stream->peer();
  std::string address = host_of_address(place->stream->peer_address());
  bool no_names = peer.dns_names.empty() && peer.ip_addresses.empty();
  if (no_names || address.empty() || place->stream->names_own_address()) return serve(place);
  auto mismatch = [address, names = peer.dns_names](const std::string& error) {
    return Status(Code::kUnauthenticated, "tls: \"" + address + "\" does not match any of DNSNames [" +
                                              join(names, ",") + "]" + (error.empty() ? "" : " (" + error + ")"));
  };
  if (peer.dns_names.empty()) {
    ++stats_.failed;
    return reject(place, Status(Code::kUnauthenticated,
                                "x509: certificate is valid for " + join(peer.ip_addresses, ",") + ", not " + address));
  }
  if (!place->listen->find_host) {
    ++stats_.failed;
    return reject(place, mismatch(""));
  }
  // A member whose name servers are silent comes again and again: it has one question at a time.
  std::string question = address + " " + join(peer.dns_names, ",");
  auto asked = host_checks_.find(question);
  if (asked == host_checks_.end() && host_checks_.size() >= kTlsHostChecksMax) {
    ++stats_.failed;
    return reject(place, mismatch("too many concurrent DNS lookups"));
  }
  place->checking_host = true;
  if (asked != host_checks_.end()) return asked->second.push_back(place->number);
  host_checks_[question] = {place->number};
  struct Answer {
    bool good = false;
    std::string error;
  };
  auto answer = std::make_shared<Answer>();
  place->listen->lookups->run([answer, address, names = peer.dns_names,
                               find = place->listen->find_host] { answer->good = find(address, names, answer->error); },
                              lifetime_.guard([this, answer, mismatch, question] {
                                host_checked(question, answer->good ? Status() : mismatch(answer->error));
                              }));
}

void Handshakes::host_checked(const std::string& question, const Status& outcome) {
  std::vector<uint64_t> numbers = std::move(host_checks_.extract(question).mapped());
  for (uint64_t number : numbers) {
    Place at = std::find_if(begun_.begin(), begun_.end(), [&](const Pending& p) { return p.number == number; });
    if (at == begun_.end()) continue;  // it took too long
    at->checking_host = false;
    if (outcome.is_ok()) {
      serve(at);
      continue;
    }
    ++stats_.failed;
    reject(at, outcome);
  }
}

void Handshakes::serve(Place place) {
  std::unique_ptr<Stream> stream = std::move(place->stream);
  Done done = std::move(place->done);
  Peer peer = stream->peer();
  if (!peer.version.empty()) {
    ++stats_.ok;
    stats_.resumed += peer.resumed;
    stats_.seconds += static_cast<double>(world_.loop->now() - place->since) / static_cast<double>(io::kSecond);
  }
  (place->begun ? begun_ : fresh_).erase(place);
  count();
  done(std::move(stream), peer);
}

void Handshakes::reject(Place place, const Status& why) {
  log_rejected(*place, why);
  place->linger_until = world_.loop->now() + kTlsLingerTimeout;
  place->stream->linger([this, place] { erase(place); });
}

void Handshakes::refuse_plain(Place place) {
  if (looks_like_http1(place->stream->first_bytes())) {
    std::string_view answer = kPlainHttpAnswer;
    (void)place->stream->writev({&answer, 1});
  }
  reject(place, invalid_argument("tls: first record does not look like a TLS handshake"));
}

void Handshakes::erase(Place place) {
  // It may be the stream that calls.
  std::shared_ptr<Stream> gone(place->stream.release());
  gone->abandon();  // its callbacks hold `place`
  world_.loop->post([gone] {});
  (place->begun ? begun_ : fresh_).erase(place);
  count();
}

void Handshakes::arm() {
  if (timer_ || (fresh_.empty() && begun_.empty())) return;
  timer_ = world_.loop->add_timer(world_.loop->now() + kTlsSweepInterval, [this] {
    timer_ = 0;
    sweep(fresh_);
    sweep(begun_);
    arm();
  });
}

void Handshakes::sweep(std::list<Pending>& list) {
  io::Nanos now = world_.loop->now();
  for (Place place = list.begin(); place != list.end();) {
    Place at = place++;
    if (at->linger_until != 0) {
      if (now >= at->linger_until) erase(at);
    } else if (now - at->since >= kTlsHandshakeTimeout) {
      ++stats_.timed_out;
      log_rejected(*at, unavailable("tls: handshake timed out"));
      erase(at);
    }
  }
}

void Handshakes::log_rejected(const Pending& pending, const Status& why) {
  // Health checks of load balancers connect and hang up: no news.
  bool news = why.message() != "EOF";
  if (news && !log_rate_.allow(world_.loop->now(), kTlsLogPerSecond, kTlsLogBurst)) {
    ++lines_left_out_;
    return;
  }
  const Peer& peer = pending.stream->peer();
  std::string address = pending.stream->peer_address();
  std::string ips = join(peer.ip_addresses, ","), names = join(peer.dns_names, ",");
  std::initializer_list<io::Field> fields = {{"remote-addr", address}, {"server-name", peer.server_name},
                                             {"ip-addresses", ips},    {"dns-names", names},
                                             {"error", why.message()}, {"lines-left-out", lines_left_out_}};
  if (!news) {
    world_.log->debug(pending.listen->rejected, fields);
    return;
  }
  world_.log->warn(pending.listen->rejected, fields);
  lines_left_out_ = 0;
}

}  // namespace fairlead::tls
