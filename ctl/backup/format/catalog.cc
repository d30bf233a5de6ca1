#include "ctl/backup/format/catalog.h"

#include <algorithm>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/time.h"
#include "ctl/backup/format/manifest.h"

namespace fairlead::archive {

namespace {

constexpr std::string_view kFileSuffix = ".changes";
constexpr std::string_view kDemotedMarker = "demoted-t", kDisputedMarker = "disputed";
constexpr int64_t kShortInterruptionMs = 60'000;
constexpr int kListingsMax = 3;  // A listing can miss both a merged file and its parts.

std::string padded(uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(10 - std::min<size_t>(digits.size(), 10), '0') + digits;
}

std::optional<File> parse_file_name(const std::string& object) {
  const std::string name = backup::base_name(object);
  std::vector<int64_t> n;
  for (const std::string& part : split(name.substr(0, name.find('.')), '-'))
    n.push_back(parse_integer<int64_t>(part.substr(part.find_first_of("rtb") == 0 ? 1 : 0)).value_or(0));
  if (n.size() != 1 && n.size() != 7) return std::nullopt;
  const auto first = static_cast<uint64_t>(n[0]);
  File file{object, first, first};
  if (n.size() > 1)
    file = {object, first, static_cast<uint64_t>(n[1]), n[2], n[3], n[4], n[5], static_cast<uint64_t>(n[6]), true};
  return file_name(file) == name && file.first <= file.last ? std::optional(file) : std::nullopt;
}

std::optional<Generation> parse_generation_dir(const std::string& dir) {
  const size_t at = dir.rfind("archive/"), dash = dir.rfind('-');
  if (at == std::string::npos || dash == std::string::npos) return std::nullopt;
  const Generation g{dir.substr(0, at), dir,
                     parse_integer<uint64_t>(backup::base_name(dir.substr(0, dash))).value_or(0),
                     parse_integer<uint64_t>(dir.substr(dash + 1, dir.size() - dash - 2), 16).value_or(0)};
  return generation_dir(g.root, g.number, g.timeline) == dir ? std::optional(g) : std::nullopt;
}

void add_marker(Generation& generation, const std::string& object) {
  const std::string name = backup::base_name(object);
  const std::optional<int64_t> demoted_ms =
      name.starts_with(kDemotedMarker) ? parse_integer<int64_t>(name.substr(kDemotedMarker.size())) : std::nullopt;
  if (!demoted_ms && name != kDisputedMarker) return;
  generation.markers.push_back(object);
  generation.demoted_ms = std::max(generation.demoted_ms, demoted_ms.value_or(0));
  generation.disputed = generation.disputed || !demoted_ms;
}

Result<Block> take_expected_block(std::string_view& bytes, const Generation& generation, const File& file,
                                  uint64_t sequence) {
  ASSIGN_OR_RETURN(Block block, take_block(bytes));
  const Header& header = block.header;
  if (replicator::timeline_of(header.position) != generation.timeline || header.generation != generation.number)
    return data_loss("it belongs to another cluster or base backup");
  if (header.sequence != sequence) return data_loss("it is a copy of block " + std::to_string(header.sequence));
  if (sequence == file.last && !bytes.empty()) return data_loss("it has extra data at its end");
  return block;
}

Status unusable(const backup::Store& store, const File& file, const Status& why) {
  return {why.code(), "cannot use " + store.url(file.name) + ": " + std::string(why.message())};
}

Status missing(const backup::Store& store, const Generation& generation, uint64_t sequence) {
  return data_loss("the change file that begins with " + store.url(generation.dir) + padded(sequence) + " is missing");
}

}  // namespace

std::string generation_dir(const std::string& root, uint64_t number, uint64_t timeline) {
  return root + "archive/" + padded(number) + "-" + hex(timeline) + "/";
}

std::string file_name(const File& file) {
  using std::to_string;
  std::string name = padded(file.first);
  if (file.merged)
    name += "-" + padded(file.last) + "-r" + to_string(file.first_revision) + "-" + to_string(file.last_revision) +
            "-t" + to_string(file.from_ms) + "-" + to_string(file.to_ms) + "-b" + to_string(file.bytes);
  return name.append(kFileSuffix);
}

std::string format_time(int64_t unix_ms) { return format_rfc3339(Timestamp::from_ms(unix_ms), 3); }

const File* Generation::base() const {
  const auto it = std::ranges::find_if(files, &File::from_ms);
  return it == files.end() ? nullptr : &*it;
}

int64_t Generation::oldest_revision() const {
  const int64_t oldest = files.back().oldest_revision;
  return oldest == 0 ? first_revision() : std::min(oldest, first_revision());
}

Ancestry Generation::ancestry() const {
  for (auto file = files.rbegin(); file != files.rend(); ++file)
    if (!file->ancestry.empty()) return file->ancestry;
  return {{.id = timeline}};
}

int64_t Generation::last_ms() const {
  const auto it = std::ranges::find_if(files.rbegin(), files.rend(), &File::to_ms);
  return it == files.rend() ? 0 : it->to_ms;
}

std::string Generation::window() const {
  return format_time(first_ms()) + " to " + format_time(last_ms()) + ", revisions " + std::to_string(first_revision()) +
         " to " + std::to_string(last_revision()) + ", timeline " + hex(timeline);
}

int64_t Generation::covered_ms() const {
  int64_t sum = 0;
  for (const File& file : files) sum += file.to_ms - file.from_ms;
  for (const auto& [from, to] : interruptions())
    if (from < to && to - from < kShortInterruptionMs) sum += to - from;
  return sum;
}

uint64_t Generation::bytes() const {
  uint64_t sum = 0;
  for (const File& file : files) sum += file.bytes;
  return sum;
}

std::vector<std::pair<int64_t, int64_t>> Generation::interruptions() const {
  std::vector<std::pair<int64_t, int64_t>> out;
  int64_t last = 0;
  for (const File& file : files) {
    if (file.from_ms == 0) continue;
    if (last != 0 && last != file.from_ms) out.emplace_back(last, file.from_ms);
    last = file.to_ms;
  }
  return out;
}

const Generation* predecessor(const std::vector<Generation>& all, const Generation& next) {
  const Generation* found = nullptr;
  for (const Generation* g = all.data(); g != &next; ++g)
    if (g->root == next.root && g->timeline == next.timeline && g->base() != nullptr) found = g;
  return found;
}

bool outlasts(const Generation& before, const Generation& next) {
  if (before.timeline != next.timeline || before.last_ms() <= next.last_ms()) return false;
  // A few idle seconds are not worth asking for a key that has been replaced.
  const bool same_key = before.files.back().key_id == next.files.back().key_id;
  return before.last_revision() > next.last_revision() || (before.last_revision() == next.last_revision() && same_key);
}

Status write_timeline_record(backup::Store& store, const std::string& root, const Ancestry& ancestry) {
  const Status status =
      write_object(store, root + "timelines/" + hex(ancestry.timeline()) + ".json", backup::timeline_to_json(ancestry));
  return status.code() == Code::kAlreadyExists ? Status() : status;
}

Status write_demotion(backup::Store& store, const Generation& generation, int64_t now_ms) {
  if (generation.demoted_ms != 0 && generation.demoted_ms >= generation.last_ms()) return {};
  const std::string name = std::string(kDemotedMarker) + std::to_string(std::max(now_ms, generation.last_ms()));
  return write_object(store, generation.dir + name, "The cluster was demoted. Its successor may have later writes.\n");
}

Status write_dispute(backup::Store& store, const Generation& generation) {
  return write_object(store, generation.dir + std::string(kDisputedMarker),
                      "Another archiver has seen a primary with the same timeline, but with other data.\n");
}

Status select_archive(Listing& listing, const std::string& name) {
  if (name == "*") return {};
  const auto has_other_name = [&](const std::string& root) {
    return !name.empty() && !("/" + root).ends_with("/" + name + "/");
  };
  std::erase_if(listing.generations, [&](const Generation& g) { return has_other_name(g.root); });
  std::erase_if(listing.records, [&](const TimelineRecord& r) { return has_other_name(r.root); });
  std::erase_if(listing.unreadable, [&](const std::string& path) {
    return !name.empty() && ("/" + path).find("/" + name + "/") == std::string::npos;
  });
  std::set<std::string> roots;
  for (const Generation& g : listing.generations) roots.insert(g.root);
  if (roots.size() <= 1) return {};
  return invalid_argument("there are several archives at this URL: " + join(roots, ", ") + ". Choose one");
}

Result<Listing> Catalog::list(const std::string& dir) {
  const auto is_new_damage = [this](const Generation& g) {
    return g.problem.code() == Code::kDataLoss && !known_problems_.contains(std::string(g.problem.message()));
  };
  for (int listings = 1;; ++listings) {
    Result<Listing> listing = list_once(dir);
    if (!listing.is_ok() || std::ranges::none_of(listing->generations, is_new_damage)) return listing;
    if (listings < kListingsMax) continue;
    known_problems_.clear();
    for (const Generation& g : listing->generations) known_problems_.emplace(g.problem.message());
    return listing;
  }
}

Result<std::vector<Generation>> Catalog::load(const std::string& dir) {
  ASSIGN_OR_RETURN(Listing listing, list(dir));
  return std::move(listing.generations);
}

Result<Listing> Catalog::list_once(const std::string& dir) {
  ASSIGN_OR_RETURN(const std::vector<backup::Object> objects, store_.list(dir));
  Listing listing;
  std::vector<Generation>& all = listing.generations;
  for (const backup::Object& object : objects) {
    const std::optional<Generation> generation = parse_generation_dir(backup::dir_of(object.name));
    if (!generation) RETURN_IF_ERROR(add_record(object, listing));
    // Markers sort after the change files, whose names begin with a digit.
    if (generation && !all.empty() && all.back().dir == generation->dir) add_marker(all.back(), object.name);
    if (!generation || (!object.unreadable && !parse_file_name(object.name))) continue;
    if (all.empty() || all.back().dir != generation->dir) all.push_back(*generation);
    all.back().objects.push_back(object);
  }
  std::map<std::string, int64_t> written_ms;
  for (Generation& generation : all) {
    if (generation.objects.front().unreadable)
      generation.problem =
          failure(Reason::kAccessDenied, "cannot read " + store_.url(generation.dir) + ": permission denied");
    else
      RETURN_IF_ERROR(link_files(generation));
    if (generation.base() != nullptr) written_ms[generation.root] = generation.last_ms();
    if (!generation.problem.is_ok()) written_ms[generation.root] = generation.objects.back().changed * 1000;
  }
  if (PLANTED(kUnreadableIsAbsent))
    std::erase_if(all, [](const Generation& g) { return backup::reason_of(g.problem) == Reason::kAccessDenied; });
  if (!all.empty()) known_ = std::exchange(seen_, {});
  std::ranges::stable_sort(all, {}, [&](const Generation& g) { return written_ms[g.root]; });
  return listing;
}

// Ignores objects that are neither records nor unreadable folders. Records never change, so each is read once.
Status Catalog::add_record(const backup::Object& object, Listing& listing) {
  constexpr std::string_view kFolder = "/timelines/", kSuffix = ".json";
  if (object.unreadable && !object.name.ends_with("/lost+found/")) listing.unreadable.push_back(object.name);
  const std::string dir = "/" + backup::dir_of(object.name), name = backup::base_name(object.name);
  if (!dir.ends_with(kFolder) || !name.ends_with(kSuffix)) return {};
  const std::optional<uint64_t> timeline = parse_integer<uint64_t>(name.substr(0, name.size() - kSuffix.size()), 16);
  if (!timeline) return {};
  if (!records_.contains(object.name)) {
    const Result<std::string> text = read_object(store_, object.name);
    if (backup::reason_of(text.status()) == Reason::kUnreachable) return text.status();
    if (text.code() == Code::kNotFound) return {};
    const Result<Ancestry> ancestry = text.is_ok() ? backup::parse_timeline(*text) : text.status();
    if (!ancestry.is_ok() || ancestry->timeline() != *timeline) {
      listing.unreadable.push_back(object.name);
      return {};
    }
    records_[object.name] = {dir.substr(1, dir.size() - kFolder.size()), object.name, *ancestry, object.changed};
  }
  listing.records.push_back(records_.at(object.name));
  return {};
}

// Takes the longest usable file at each position.
Status Catalog::link_files(Generation& generation) {
  std::vector<std::pair<File, const backup::Object*>> named;
  for (const backup::Object& object : generation.objects)
    named.emplace_back(parse_file_name(object.name).value_or(File()), &object);
  std::ranges::sort(named, {}, [](const auto& n) { return std::tuple(n.first.first, ~n.first.last, !n.first.merged); });
  uint64_t next = 1, damaged_to = 0;
  for (const auto& [candidate, object] : named) {
    if (candidate.first > next) {
      if (generation.problem.is_ok()) generation.problem = missing(store_, generation, next);
      break;
    }
    if (candidate.last < next) {
      generation.redundant.push_back(candidate.name);
      continue;
    }
    const Result<File> file = inspect(generation, candidate, *object);
    if (backup::reason_of(file.status()) == Reason::kUnreachable) return unusable(store_, candidate, file.status());
    if (!file.is_ok()) {
      const Code code = file.code() == Code::kNotFound ? Code::kDataLoss : file.code();
      generation.problem = unusable(store_, candidate, {code, std::string(file.status().message())});
      damaged_to = std::max(damaged_to, candidate.last);
      continue;
    }
    generation.files.push_back(*file);
    next = file->last + 1;
    if (next > damaged_to) generation.problem = {};
  }
  return {};
}

// The name of an unmerged file has only its number, so that two archivers cannot both create it.
Result<File> Catalog::inspect(const Generation& generation, File file, const backup::Object& object) {
  if (file.merged && file.bytes != object.bytes) return data_loss("its size differs from the one in its name");
  if (file.merged) return file;
  const std::string id = object.name + "/" + std::to_string(object.bytes) + "/" + std::to_string(object.changed);
  if (const auto it = known_.find(id); it != known_.end()) return seen_[id] = it->second;
  ASSIGN_OR_RETURN(const std::string bytes, read_object(store_, file.name));
  std::string_view rest = bytes;
  ASSIGN_OR_RETURN(const Block block, take_expected_block(rest, generation, file, file.first));
  const Header& h = block.header;
  return seen_[id] = {file.name,
                      file.first,
                      file.last,
                      h.first_revision,
                      h.position.revision(),
                      h.from_ms,
                      h.to_ms,
                      bytes.size(),
                      false,
                      h.key_id,
                      h.position.oldest_revision(),
                      replicator::ancestry_of(h.position),
                      h.position.epoch(),
                      h.position.keys(),
                      h.position.users(),
                      h.position.has_v2_writes()};
}

// Returns the longest file that has the next block and is not known to be damaged.
std::optional<File> Cursor::next_file() const {
  const File& listed = *std::ranges::lower_bound(generation_.files, next_, {}, &File::last);
  if (!damaged_.contains(listed.name)) return listed;
  for (const std::string& name : generation_.redundant)
    if (std::optional<File> part = parse_file_name(name);
        part && part->first <= next_ && next_ <= part->last && !damaged_.contains(name))
      return part;
  return std::nullopt;
}

Result<bool> Cursor::read_file(const Visitor& visit) {
  backup::Store& store = catalog_.store();
  for (int listings = 1;;) {
    if (at_end() || listings > kListingsMax) return missing(store, generation_, next_);
    const std::optional<File> file = next_file();
    if (!file) return damage_;
    const Result<std::string> bytes = read_object(store, file->name);
    if (bytes.code() == Code::kNotFound) {
      ASSIGN_OR_RETURN(const std::vector<Generation> now, catalog_.load(generation_.dir));
      generation_.files = now.empty() ? std::vector<File>() : now.front().files;
      generation_.redundant = now.empty() ? std::vector<std::string>() : now.front().redundant;
      ++listings;
      continue;
    }
    Status damage = bytes.is_ok() ? Status() : unusable(store, *file, bytes.status());
    if (bytes.is_ok())
      if (Result<bool> more = read_blocks(*file, *bytes, visit, damage); damage.is_ok()) return more;
    if (!use_parts_ || !file->merged || backup::reason_of(damage) == Reason::kUnreachable) return damage;
    damaged_.insert(file->name);
    damage_ = damage;
  }
}

// Sets `damage` if the file, and not the visitor, is the cause of an error.
Result<bool> Cursor::read_blocks(const File& file, std::string_view bytes, const Visitor& visit, Status& damage) {
  for (uint64_t sequence = file.first; sequence <= file.last; ++sequence) {
    const Result<Block> block = take_expected_block(bytes, generation_, file, sequence);
    if (!block.is_ok()) return damage = unusable(catalog_.store(), file, block.status());
    if (sequence < next_) continue;
    if (!previous_.empty() && block->header.previous != previous_)
      return damage =
                 unusable(catalog_.store(), file,
                          data_loss("it does not continue the preceding file; one of them is from another archive"));
    previous_ = block->hash;
    ++next_;
    ASSIGN_OR_RETURN(const bool more, visit(*block));
    if (!more) return false;
  }
  return true;
}

Status Cursor::read_to(uint64_t last, const Visitor& visit) {
  const Visitor bounded = [&](const Block& block) -> Result<bool> {
    ASSIGN_OR_RETURN(const bool more, visit(block));
    return more && next_ <= last;
  };
  for (bool more = next_ <= last; more;) {
    ASSIGN_OR_RETURN(more, read_file(bounded));
  }
  return {};
}

Status verify_checksums(Catalog& catalog, const Generation& generation) {
  return Cursor(catalog, generation, 1).read_to(generation.files.back().last, [](const Block&) { return true; });
}

Result<Header> continuation(Catalog& catalog, const Generation& generation) {
  Header next;
  const uint64_t last = generation.files.back().last;
  RETURN_IF_ERROR(Cursor(catalog, generation, last).read_to(last, [&](const Block& block) {
    next = {.generation = generation.number,
            .sequence = last + 1,
            .previous = std::string(block.hash),
            .key_id = block.header.key_id,
            .position = block.header.position};
    return true;
  }));
  return next;
}

}  // namespace fairlead::archive
