// txn: compares and two lists of requests from standard input, each ended by an empty line.
#include <cstdio>

#include "base/url.h"
#include "ctl/cli/go_format.h"
#include "ctl/cli/input.h"
#include "ctl/cli/suggest.h"
#include "ctl/verbs/verbs.h"

namespace fairlead::ctl {
namespace {

// The quotes that word processors make of '"' become it again, where they are not text between others.
std::string straight_quotes(std::string_view line) {
  constexpr std::string_view kTypographic[] = {"“", "”", "„", "«", "»"};
  std::string out;
  for (char inside = 0; !line.empty();) {
    size_t taken = 1;
    for (std::string_view quote : kTypographic)
      if (inside == 0 && line.starts_with(quote)) taken = quote.size();
    if (taken > 1) {  // as far as the next one
      size_t end = std::string_view::npos, close = 0;
      for (std::string_view quote : kTypographic)
        if (size_t at = line.find(quote, taken); at < end) end = at, close = quote.size();
      if (end == std::string_view::npos) return out.append(line);
      out += go_quote(std::string(line.substr(taken, end - taken)));
      line.remove_prefix(end + close);
      continue;
    }
    if (inside == '"' && line[0] == '\\' && line.size() > 1) taken = 2;
    if (inside == 0 && (line[0] == '"' || line[0] == '\''))
      inside = line[0];
    else if (line[0] == inside)
      inside = 0;
    out.append(line.substr(0, taken));
    line.remove_prefix(taken);
  }
  return out;
}

const char* kComparison =
    "A comparison is TARGET(\"KEY\") OPERATOR \"VALUE\", for example: mod(\"key1\") > \"0\"\n"
    "  targets: value, version, create, mod, lease; operators, with spaces around them: = (not ==), !=, <, >\n"
    "An empty line ends the comparisons; the requests follow it.\n";
const char* kRequest =
    "A request is `put KEY VALUE`, `get KEY [RANGE_END]` or `del KEY [RANGE_END]`, with the flags of these commands.\n"
    "Comparisons must precede the first empty line.\n";
const char* kLists =
    "A transaction has three sections, each terminated by an empty line:\n"
    "comparisons, success requests and failure requests.\n";

std::string detail;  // of the error in the line that is read: a flag that is none

// The lines of the three lists. An error in one is explained by its number and the form that is wanted.
class Input {
 public:
  // False for the empty line that ends a list. Without it the program ends: a txn that is cut short is not sent.
  bool next(std::string& line, const char* form) {
    const std::string place = "line " + std::to_string(++number_);
    explain_error([place] { return "The input ends in " + place + ". " + kLists; });
    if (!standard_input().next(line) || standard_input().unterminated()) fail(kExitInvalidInput, "EOF");
    line = straight_quotes(trimmed(line));
    explain_error([place, line, form] { return place + ": " + line + "\n" + detail + form; });
    return !line.empty();
  }

 private:
  size_t number_ = 0;
};

// target("key") op "value"
pb::Compare parse_compare(const std::string& line) {
  auto malformed = [&](const std::string& more = "") {
    fail(kExitInvalidInput, "malformed comparison: " + line + more);
  };
  size_t paren = line.find('(');
  if (paren == std::string::npos) malformed();
  std::string target = line.substr(0, paren), key, value;
  std::string_view rest = std::string_view(line).substr(paren + 1);
  if (!go_unquote(rest, key) || !rest.starts_with(')')) malformed("; got " + target + "(" + go_quote(key) + ")  \"\"");
  rest.remove_prefix(1);
  auto skip = [&] { rest.remove_prefix(std::min(rest.find_first_not_of(" \t"), rest.size())); };
  skip();
  std::string op(rest.substr(0, rest.find_first_of(" \t")));
  rest.remove_prefix(op.size());
  skip();
  if (!go_unquote(rest, value)) malformed("; got " + target + "(" + go_quote(key) + ") " + op + " \"\"");
  pb::Compare c;
  c.set_key(key);
  if (op == "=")
    c.set_result(pb::Compare::EQUAL);
  else if (op == "!=")
    c.set_result(pb::Compare::NOT_EQUAL);
  else if (op == ">")
    c.set_result(pb::Compare::GREATER);
  else if (op == "<")
    c.set_result(pb::Compare::LESS);
  else
    fail(kExitInvalidInput, "unknown result op " + op);
  int64_t n = 0;
  // A lease has the form in which `lease grant` prints it.
  bool number = go_parse_int(value, target == "lease" ? 16 : 10, n).empty();
  if (target == "ver" || target == "version") {
    c.set_target(pb::Compare::VERSION);
    c.set_version(n);
  } else if (target == "c" || target == "create") {
    c.set_target(pb::Compare::CREATE);
    c.set_create_revision(n);
  } else if (target == "m" || target == "mod") {
    c.set_target(pb::Compare::MOD);
    c.set_mod_revision(n);
  } else if (target == "val" || target == "value") {
    c.set_target(pb::Compare::VALUE);
    c.set_value(value);
    number = true;
  } else if (target == "lease") {
    c.set_target(pb::Compare::LEASE);
    c.set_lease(n);
  } else {
    malformed(" (unknown target " + target + ")");
  }
  if (!number) fail(kExitInvalidInput, "invalid txn compare request: " + line);
  return c;
}

pb::RequestOp parse_request(const std::string& line) {
  std::vector<std::string> words = split_line(line);
  if (words.size() < 2) fail(kExitInvalidInput, "invalid txn compare request: " + line);
  pb::RequestOp op;
  Command verbs("txn", "");
  add_put(verbs, [&](Context& c) { *op.mutable_request_put() = put_request(c); });
  add_get(verbs, [&](Context& c) { *op.mutable_request_range() = range_request(c); });
  add_del(verbs, [&](Context& c) { *op.mutable_request_delete_range() = delete_request(c); });
  if (std::string why = verbs.run_line(words); !why.empty()) {
    detail = why + "\n" + suggest_flags(verbs, words);
    if (!verbs.child(words[0]))
      for (const std::string& verb : suggest_commands(verbs, words[0])) detail += "did you mean " + verb + "?\n";
    fail(kExitInvalidInput, "invalid txn request: " + line);
  }
  return op;
}

void txn(Context& c) {
  if (!c.args().empty()) fail(kExitBadArgs, "txn command does not accept argument");
  Client client = make_client(c);
  Printer printer(c);
  auto prompt = [&](const char* text) {
    if (c.on("interactive")) puts(text);
    fflush(stdout);
  };
  pb::TxnRequest request;
  Input input;
  std::string line;
  prompt("compares:");
  while (input.next(line, kComparison)) *request.add_compare() = parse_compare(line);
  prompt("success requests (get, put, del):");
  while (input.next(line, kRequest)) *request.add_success() = parse_request(line);
  prompt("failure requests (get, put, del):");
  while (input.next(line, kRequest)) *request.add_failure() = parse_request(line);
  explain_error(nullptr);
  bool writes = false;
  for (const auto* ops : {&request.success(), &request.failure()})
    for (const pb::RequestOp& op : *ops) writes |= !op.has_request_range();
  printer.txn(must_call<pb::KV>(client, &pb::KV::Stub::Txn, request, !writes, false));
}

}  // namespace

// Words are quoted with "..." (Go's escapes), '...' or nothing.
std::vector<std::string> split_line(const std::string& line) {
  std::vector<std::string> words;
  std::string_view rest = line;
  while (true) {
    rest.remove_prefix(std::min(rest.find_first_not_of(" \t\r\n"), rest.size()));
    if (rest.empty()) return words;
    std::string word;
    if (rest[0] == '"') {
      std::string_view quoted = rest;
      if (!go_unquote(quoted, word)) fail(kExitInvalidInput, "invalid syntax");
      rest = quoted;
    } else if (rest[0] == '\'') {
      size_t end = rest.find('\'', 1);
      if (end == std::string_view::npos) end = rest.size() - 1;
      word = rest.substr(1, end - 1);
      rest.remove_prefix(end + 1);
    } else {
      size_t end = std::min(rest.find_first_of(" \t\r\n"), rest.size());
      word = rest.substr(0, end);
      rest.remove_prefix(end);
    }
    words.push_back(word);
  }
}

void add_txn_verb(Command& root) {
  root.add("txn [options]", "Txn processes all the requests in one transaction", txn)
      .describe(
          "Txn reads requests from standard input and applies them as one atomic transaction: a list of conditions,\n"
          "the requests to run if all are true, and the requests to run otherwise. Each list ends with an empty "
          "line.\n\n"
          "  mod(\"key1\") > \"0\"\n\n  put key1 \"overwrote-key1\"\n\n  put key1 \"created-key1\"\n")
      .flag(Kind::kBool, "interactive", "false", "Input transaction in interactive mode", 'i');
}

}  // namespace fairlead::ctl
