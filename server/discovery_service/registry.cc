#include "server/discovery_service/registry.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/api/admit.h"

namespace fairlead::discovery_service {
namespace {

v2::Command creation(std::string_view path, std::string_view value) {
  v2::Command command;
  command.path = path;
  command.value = value;
  command.prev_exist = false;
  return command;
}

Rejection duplicate_id(const Entry& entry) { return {Reason::kDuplicateId, entry.path().substr(v2::kKeysRoot.size())}; }
Rejection unknown_key(const Entry& entry) { return {Reason::kUnknownKey, entry.path().substr(v2::kKeysRoot.size())}; }

Rejection other_protocol(std::string_view used) {
  const char* flags = used == name_of(Protocol::kV2) ? "--discovery" : "--discovery-token and --discovery-endpoints";
  return {Reason::kOtherProtocol, "this token is used with the " + std::string(used) +
                                      " protocol: start all members with " + flags + ", or get a new token"};
}

// Clients cannot form a cluster from entries that are malformed or share a name or a peer URL.
bool members_conflict(const Token& token) {
  if (token.entries.size() < token.size) return false;
  std::set<std::string> names, urls;
  for (size_t i = 0; i < token.size; ++i) {
    for (const std::string& item : split(token.entries[i].value, ',')) {
      const size_t equals = item.find('=');
      if (equals == 0 || equals == std::string::npos) return true;
      const std::string url = item.substr(equals + 1);
      if (!parse_member_url(url).is_ok() || !urls.insert(url).second) return true;
      names.insert(item.substr(0, equals));
    }
    if (names.size() != i + 1) return true;
  }
  return false;
}

}  // namespace

Registry::Registry(const io::World& world, node::Node& node, const Options& options)
    : random_(*world.random),
      node_(node),
      options_(options),
      waits_(*world.loop, options),
      tracker_(*world.loop, node, waits_, options.dedicated) {}

bool Registry::is_fenced() const { return api::is_fenced(node_); }

void Registry::catch_up(std::function<void()> ready, Rejected rejected) {
  if (is_fenced()) return rejected(not_available(state::err_fenced().message()));
  node_.barrier().wait(
      lifetime_.guard([ready = std::move(ready), rejected = std::move(rejected)](const Status& status) {
        status.is_ok() ? ready() : rejected(not_available(status.message()));
      }));
}

// ---- tokens

std::string Registry::random_token() {
  std::string token;
  while (token.size() < kTokenDigits) {
    const std::string digits = hex(random_.next());
    token.append(2 * sizeof(uint64_t) - digits.size(), '0').append(digits);
  }
  return token;
}

// A client may hold as many tokens as are still free, so it always leaves some for others.
bool Registry::at_client_limit(const std::string& client, size_t free) {
  constexpr size_t kShareMin = 16;
  const size_t share = std::max(kShareMin, free);
  if (owners_.size() < share) return false;
  std::erase_if(owners_, [this](const auto& one) { return !one.second.pending && !tracker_.has(one.first); });
  return std::cmp_greater_equal(
      std::ranges::count_if(owners_, [&](const auto& one) { return one.second.client == client; }), share);
}

// The directory is created first. After a crash between the two writes, it is not a valid token and expires.
void Registry::create_token(size_t size, const std::string& client, const Created& made, const Rejected& rejected) {
  if (size > options_.size_max)
    return rejected({Reason::kSizeLimit, "size must be at most " + std::to_string(options_.size_max)});
  if (tokens() + writing_.count("") >= options_.tokens_max)
    return rejected({Reason::kTokensLimit, "all " + std::to_string(options_.tokens_max) +
                                               " tokens of this service are in use: try again when some have expired"});
  if (at_client_limit(client, options_.tokens_max - tokens() - writing_.count("")))
    return rejected(
        {Reason::kTokensLimit, client + " has reached the per-client token limit: try again when some have expired"});
  if (const std::optional<Rejection> rejection = check_writes_limit()) return rejected(*rejection);

  const std::string token = random_token();
  owners_[token].client = client;
  auto finish = [this, token, made, rejected](const v2::Outcome& outcome) {
    owners_[token].pending = false;
    if (outcome.error) return rejected(not_available(outcome.error.cause));
    tracker_.refresh(token);
    ++stats_.tokens_created;
    made(token);
  };
  const std::string path = path_of(token);
  v2::Command directory = creation(path, {});
  directory.dir = true;
  directory.ttl_ns = options_.token_ttl;
  write(directory, "", [this, token, size, finish](const v2::Outcome& outcome) {
    if (outcome.error) return finish(outcome);
    const std::string size_path = path_of(token, kSizeKey), digits = std::to_string(size);
    v2::Command command = creation(size_path, digits);
    command.ttl_ns = options_.token_ttl;  // the directory may expire before this is applied
    write(command, "", finish);
  });
}

// ---- entries

void Registry::add_entry(const Entry& entry, const Written& written, const Rejected& rejected) {
  const std::optional<Token> token = read_token(tree(), entry.token);
  if (const std::optional<Rejection> rejection = check_write(entry, token)) return rejected(*rejection);
  if (entry.value.size() > kEntryBytesMax)
    return rejected({Reason::kEntryBytesLimit, "the name and peer URLs of a member must not exceed " +
                                                   std::to_string(kEntryBytesMax) + " bytes"});
  if (tree().find(entry.path())) return rejected(duplicate_id(entry));
  if (const size_t limit = token->size + kSpareEntriesMax; token->entries.size() + writing_.count(entry.token) >= limit)
    return rejected({Reason::kEntriesLimit,
                     "the cluster is full, and its token accepts at most " + std::to_string(limit) + " entries"});

  // Cluster and member IDs depend on the protocol, so members that mix the two would reject each other.
  if (!token->protocol) {
    const std::string path = path_of(entry.token, kProtocolKey);
    return write(
        creation(path, name_of(entry.protocol)), entry.token,
        [this, entry, written, rejected](const v2::Outcome& outcome) {
          if (outcome.error && outcome.error.code != v2::ErrorCode::kNodeExists)
            return rejected(not_available(outcome.error.cause));
          add_entry(entry, written, rejected);
        },
        entry.active);
  }
  const std::string path = entry.path();
  write(
      creation(path, entry.value), entry.token,
      [this, entry, written, rejected](const v2::Outcome& outcome) {
        if (outcome.error.code == v2::ErrorCode::kNodeExists) return rejected(duplicate_id(entry));
        if (outcome.error) return rejected(not_available(outcome.error.cause));
        if (!has_token(tree(), entry.token)) return rejected(unknown_token());
        ++stats_.registrations.at(static_cast<size_t>(entry.protocol));
        written(outcome.changes.front().event());
      },
      entry.active);
}

void Registry::remove_entry(const Entry& entry, const Written& written, const Rejected& rejected) {
  const std::optional<Token> token = read_token(tree(), entry.token);
  if (const std::optional<Rejection> rejection = check_write(entry, token)) return rejected(*rejection);
  const auto found = std::ranges::find(token->entries, std::string_view(entry.member_id), member_id_of);
  if (found == token->entries.end()) return rejected(unknown_key(entry));
  // Freeing a slot of a full token would let other servers form a second cluster.
  const auto slot = static_cast<size_t>(found - token->entries.begin());
  const bool full = token->entries.size() + writing_.count(entry.token) >= token->size;
  if (full && slot < token->size && !members_conflict(*token))
    return rejected(
        {Reason::kForbidden,
         "all members have registered, so their entries cannot be removed: change the cluster's members with `member "
         "remove` and `member add`, or get a new token"});

  const std::string path = entry.path();
  v2::Command command;
  command.method = v2::Method::kDelete;
  command.path = path;
  write(
      command, entry.token,
      [entry, written, rejected](const v2::Outcome& outcome) {
        if (outcome.error.code == v2::ErrorCode::kKeyNotFound) return rejected(unknown_key(entry));
        outcome.error ? rejected(not_available(outcome.error.cause)) : written(outcome.changes.front().event());
      },
      entry.active);
}

// ---- writes

std::optional<Rejection> Registry::check_write(const Entry& entry, const std::optional<Token>& token) const {
  if (!token) return unknown_token();
  if (!is_member_id(entry.member_id))
    return Rejection{
        Reason::kMalformed,
        "a member ID must start with a letter or digit, contain only letters, digits, '-', '_' or '.', and "
        "have at most " +
            std::to_string(kMemberIdBytesMax) + " characters"};
  if (token->protocol && *token->protocol != name_of(entry.protocol)) return other_protocol(*token->protocol);
  return check_writes_limit();
}

std::optional<Rejection> Registry::check_writes_limit() const {
  if (writing_.size() < options_.writes_max) return std::nullopt;
  return Rejection{Reason::kWritesLimit,
                   "too many pending writes (limit " + std::to_string(options_.writes_max) + "): try again"};
}

void Registry::write(const v2::Command& command, const std::string& token, Applied applied, node::CallActive active) {
  const auto at = writing_.insert(token);
  const bool creates = !token.empty() && command.method != v2::Method::kDelete;
  node_.v2().write(
      command, lifetime_.guard([this, at, token, creates, applied = std::move(applied)](const v2::Outcome& outcome) {
        writing_.erase(at);
        applied(outcome);
        if (creates && !outcome.error) tracker_.written(token);
      }),
      std::move(active));
}

}  // namespace fairlead::discovery_service
