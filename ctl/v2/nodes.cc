#include "ctl/v2/nodes.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/text.h"

namespace fairlead::ctl::v2 {
namespace {

using Json = nlohmann::json;

// Uses SAX parsing, because a DOM of a large dump would take too much memory.
class Reader final : public nlohmann::json_sax<Json> {
 public:
  Result<Response> read(std::string_view text) {
    if (!Json::sax_parse(text, this)) return invalid_argument(error_);
    if (!response_.nodes.empty()) return std::move(response_);
    if (!bare_[0].dir && bare_[0].key.empty()) return invalid_argument("the JSON has no \"node\" field");
    response_.nodes = std::move(bare_);
    return std::move(response_);
  }

  bool null() override { return in_node() || skipping() || wrong_type(); }
  bool boolean(bool value) override {
    if (!is("dir")) return other_value();
    node().dir = value;
    return true;
  }
  bool number_integer(int64_t value) override {
    if (!is("ttl")) return other_value();
    node().ttl = value;
    return true;
  }
  bool number_unsigned(uint64_t value) override {
    if (is("createdIndex"))
      node().created_index = value;
    else if (is("modifiedIndex"))
      node().modified_index = value;
    else
      return number_integer(static_cast<int64_t>(std::min<uint64_t>(value, INT64_MAX)));
    return true;
  }
  bool number_float(double /*value*/, const std::string& /*text*/) override { return other_value(); }
  bool binary(Json::binary_t& /*value*/) override { return other_value(); }
  bool string(std::string& value) override {
    if (is("value")) node().has_value = true;
    std::string* to = is("key")          ? &node().key
                      : is("value")      ? &node().value
                      : is("expiration") ? &node().expiration
                                         : nullptr;
    if (is("action") && open_.size() == 1) to = &response_.action;
    if (!to) return other_value();
    *to = value;
    return true;
  }
  bool key(std::string& name) override {
    name_ = name;
    return true;
  }

  bool start_object(size_t /*size*/) override {
    if (open_.empty()) return open_node(bare_, 0);
    if (!skipping() && open_.back().in_list) return open_node(*open_.back().tree, node().depth + 1);
    std::vector<Node>* tree = is("node") ? &response_.nodes : is("prevNode") ? &response_.previous : nullptr;
    if (!tree || open_.size() > 1) return skip();
    return tree->empty() ? open_node(*tree, 0) : stop("the JSON has the field \"" + name_ + "\" twice");
  }
  bool end_object() override {
    if (skipping())
      --skipped_;
    else
      open_.pop_back();
    return true;
  }
  bool start_array(size_t /*size*/) override {
    if (!is("nodes")) return skip();
    open_.back().in_list = true;
    return true;
  }
  bool end_array() override {
    if (skipping())
      --skipped_;
    else
      open_.back().in_list = false;
    return true;
  }
  bool parse_error(size_t /*at*/, const std::string& /*token*/, const Json::exception& error) override {
    // "[json.exception...] parse error at line 1, column 2: why; last read: 'a value'"
    std::string_view text = error.what();
    text.remove_prefix(text.find("] ") + 2);
    return stop(std::string(text.substr(0, text.find("; last read"))));
  }

 private:
  struct Open {
    std::vector<Node>* tree = nullptr;
    size_t at = 0;
    bool in_list = false;  // between the brackets of its "nodes"
  };

  Node& node() { return (*open_.back().tree)[open_.back().at]; }
  bool skipping() const { return skipped_ > 0; }
  bool in_node() const { return !skipping() && !open_.empty() && !open_.back().in_list; }
  bool is(std::string_view name) const { return in_node() && name_ == name; }

  bool open_node(std::vector<Node>& tree, size_t depth) {
    open_.push_back({&tree, tree.size(), false});
    tree.emplace_back().depth = depth;
    return true;
  }
  // Unknown fields may have any type.
  bool other_value() {
    if (skipping()) return true;
    for (const char* known :
         {"key", "value", "dir", "nodes", "ttl", "expiration", "createdIndex", "modifiedIndex", "node"})
      if (is(known)) return wrong_type();
    return in_node() || wrong_type();
  }
  bool skip() {
    const bool allowed = other_value();
    ++skipped_;
    return allowed;
  }
  bool wrong_type() {
    if (open_.empty()) return stop("the input is not a JSON object");
    const std::string of = node().key.empty() ? "" : " of " + json_string(node().key);
    return stop("\"" + (open_.back().in_list ? "nodes" : name_) + "\"" + of + " has the wrong type");
  }
  bool stop(std::string why) {
    error_ = std::move(why);
    return false;
  }

  Response response_;
  std::vector<Node> bare_;  // the outermost object, read as a node
  std::vector<Open> open_;
  size_t skipped_ = 0;  // the nesting depth inside an unknown field
  std::string name_, error_;
};

void append_front(std::string& out, const Node& node) {
  out += "{\"key\":";
  append_json_string(out, node.key, JsonEscapes::kHtml);
  out += node.dir ? ",\"dir\":true,\"value\":" : ",\"value\":";
  append_json_string(out, node.value, JsonEscapes::kHtml);
  out += ",\"nodes\":";
}

void append_back(std::string& out, const Node& node) {
  out += ",\"createdIndex\":" + std::to_string(node.created_index) +
         ",\"modifiedIndex\":" + std::to_string(node.modified_index);
  if (!node.expiration.empty()) out += ",\"expiration\":" + json_string(node.expiration);
  if (node.ttl != 0) out += ",\"ttl\":" + std::to_string(node.ttl);
  out += '}';
}

// Prints the fields of the Go client's struct, which differ from the server's.
std::string tree_json(const std::vector<Node>& tree) {
  std::string out = tree.empty() ? "null" : "";
  std::vector<const Node*> open;
  for (size_t i = 0; i < tree.size(); ++i) {
    const size_t next_depth = i + 1 < tree.size() ? tree[i + 1].depth : 0;
    append_front(out, tree[i]);
    if (next_depth > tree[i].depth) {
      out += '[';
      open.push_back(&tree[i]);
      continue;
    }
    out += "null";
    append_back(out, tree[i]);
    for (; open.size() > next_depth; open.pop_back()) {
      out += ']';
      append_back(out, *open.back());
    }
    if (!open.empty()) out += ',';
  }
  return out;
}

}  // namespace

Result<Response> parse_response(std::string_view text) { return Reader().read(text); }

std::optional<std::string> formatted(const Response& response, uint64_t index, std::string_view format) {
  const Node& node = response.nodes[0];
  const bool deleted = response.action == "delete";
  const std::string previous = response.previous.empty() ? "" : "PrevNode.Value: " + response.previous[0].value + "\n";
  if (format == "simple") return deleted ? previous : node.value + "\n";
  if (format == "extended")
    return "Key: " + node.key + "\nCreated-Index: " + std::to_string(node.created_index) +
           "\nModified-Index: " + std::to_string(node.modified_index) + "\n" + previous +
           "TTL: " + std::to_string(node.ttl) + "\nIndex: " + std::to_string(index) + "\n" +
           (deleted ? "" : "\n" + node.value + "\n");
  if (format == "json")
    return "{\"action\":" + json_string(response.action) + ",\"node\":" + tree_json(response.nodes) +
           ",\"prevNode\":" + tree_json(response.previous) + "}\n";
  return std::nullopt;
}

std::string listing(const Response& response, bool mark_directories) {
  std::string out;
  for (const Node& node : response.nodes)
    if (node.depth > 0 || !node.dir) out += node.key + (node.dir && mark_directories ? "/\n" : "\n");
  return out;
}

}  // namespace fairlead::ctl::v2
