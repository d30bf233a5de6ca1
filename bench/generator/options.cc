#include "bench/generator/options.h"

#include <charconv>
#include <cstdlib>
#include <functional>
#include <map>

namespace fairlead::bench {

namespace {

std::vector<std::string> split(const std::string& text) {
  std::vector<std::string> out;
  size_t start = 0;
  while (start < text.size()) {
    size_t comma = std::min(text.find(',', start), text.size());
    if (comma > start) out.push_back(text.substr(start, comma - start));
    start = comma + 1;
  }
  return out;
}

template <typename Number>
bool parse_number(const std::string& text, Number* into) {
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *into);
  return error == std::errc() && end == text.data() + text.size();
}

}  // namespace

std::string help_text() {
  return "usage: fairlead-bench MODE --endpoints HOST:PORT,... [flags]\n"
         "Runs one benchmark and prints one line of JSON per phase. Modes:\n"
         "  put           write random keys in a closed loop\n"
         "  paced         write random keys at --put-rate per second, until --seconds or SIGUSR1\n"
         "  fill          write every key once, in order, then exit; --compressibility N makes 1/N of a value random\n"
         "  read          read random keys in a closed loop (run fill first)\n"
         "  gateway-put, gateway-read\n"
         "                put or read through the JSON gateway (HTTP/1.1), one request at a time per connection\n"
         "  v2-set        set random keys through the v2 API, one request at a time per connection\n"
         "  authenticate  authenticate as --user in a closed loop\n"
         "  connect       open a new connection for each read, --connections at a time\n"
         "  crowd         measure the cost of opening, holding and using --connections connections\n"
         "  list          repeatedly list all keys under --prefix, in pages of --page keys or as a stream\n"
         "  flood-lists, flood-watches\n"
         "                list all keys in one call, or watch their history, --in-flight times at once (run fill "
         "first)\n"
         "  leases        measure the cost of granting, renewing (on --streams streams) and holding --leases leases\n"
         "  watch         watch one key; send the next put once all watchers have received the event\n"
         "  watch-bursts  like watch, with --in-flight puts at a time\n"
         "  watch-lists   measure watch and read latency on a connection with --in-flight lists of --page keys\n"
         "  first-read    retry until a linearizable read succeeds, and print the time (CLOCK_MONOTONIC)\n"
         "  kubernetes-fill\n"
         "                create or delete keys under /registry/ until they match a cluster of --nodes nodes\n"
         "  kubernetes    run kubernetes-fill, then send the requests of its API servers at a fixed rate\n"
         "  kubernetes-saturate\n"
         "                like kubernetes, but as fast as --in-flight writes at a time allow\n"
         "  kubernetes-trial\n"
         "                like kubernetes, with an API server restart and a leader that the caller kills\n"
         "  zookeeper-fill, zookeeper-put, zookeeper-read\n"
         "                run fill, put or read against ZooKeeper; --consistency l sends a sync before each read\n"
         "flags: --connections N --in-flight N --seconds S --warmup S --keys N --key-bytes N --value-bytes N\n"
         "       --cacert FILE (TLS) --user NAME:PASSWORD (token) --consistency l|s --watchers N --streams N\n"
         "       --leases N --page N --prefix KEY --timeout S --pids PID,...\n"
         "       --cert FILE --key FILE --nodes N --cycle S --pods-max N --objects-max N (of each type)\n"
         "       --abort-early yes|no\n";
}

Result<Options> parse_options(int argc, char** argv) {
  Options o;
  if (argc < 2) return invalid_argument(help_text());
  o.mode = argv[1];
  std::map<std::string, std::function<bool(const std::string&)>> flags = {
      {"--endpoints",
       [&](const std::string& v) {
         o.endpoints = split(v);
         return !o.endpoints.empty();
       }},
      {"--connections", [&](const std::string& v) { return parse_number(v, &o.connections) && o.connections > 0; }},
      {"--in-flight", [&](const std::string& v) { return parse_number(v, &o.in_flight) && o.in_flight > 0; }},
      {"--seconds", [&](const std::string& v) { return parse_number(v, &o.seconds) && o.seconds > 0; }},
      {"--warmup", [&](const std::string& v) { return parse_number(v, &o.warmup_seconds) && o.warmup_seconds >= 0; }},
      {"--keys", [&](const std::string& v) { return parse_number(v, &o.keys) && o.keys > 0; }},
      {"--key-bytes", [&](const std::string& v) { return parse_number(v, &o.key_bytes) && o.key_bytes >= 16; }},
      {"--value-bytes", [&](const std::string& v) { return parse_number(v, &o.value_bytes); }},
      {"--compressibility",
       [&](const std::string& v) { return parse_number(v, &o.compressibility) && o.compressibility > 0; }},
      {"--put-rate", [&](const std::string& v) { return parse_number(v, &o.put_rate) && o.put_rate > 0; }},
      {"--consistency",
       [&](const std::string& v) {
         o.linearizable = v == "l";
         return v == "l" || v == "s";
       }},
      {"--watchers", [&](const std::string& v) { return parse_number(v, &o.watchers) && o.watchers > 0; }},
      {"--streams", [&](const std::string& v) { return parse_number(v, &o.streams) && o.streams > 0; }},
      {"--user",
       [&](const std::string& v) {
         o.user = v;
         return v.find(':') != std::string::npos;
       }},
      {"--leases", [&](const std::string& v) { return parse_number(v, &o.leases) && o.leases > 0; }},
      {"--page", [&](const std::string& v) { return parse_number(v, &o.page) && o.page >= 0; }},
      {"--prefix", [&](const std::string& v) { return !(o.prefix = v).empty(); }},
      {"--cacert",
       [&](const std::string& v) {
         o.ca_file = v;
         return !v.empty();
       }},
      {"--cert", [&](const std::string& v) { return !(o.cert_file = v).empty(); }},
      {"--key", [&](const std::string& v) { return !(o.key_file = v).empty(); }},
      {"--nodes", [&](const std::string& v) { return parse_number(v, &o.nodes) && o.nodes > 0; }},
      {"--abort-early",
       [&](const std::string& v) {
         o.abort_early = v == "yes";
         return v == "yes" || v == "no";
       }},
      {"--cycle", [&](const std::string& v) { return parse_number(v, &o.cycle_seconds) && o.cycle_seconds > 0; }},
      {"--pods-max", [&](const std::string& v) { return parse_number(v, &o.pods_max) && o.pods_max > 0; }},
      {"--objects-max", [&](const std::string& v) { return parse_number(v, &o.objects_max) && o.objects_max > 0; }},
      {"--timeout", [&](const std::string& v) { return parse_number(v, &o.timeout_seconds) && o.timeout_seconds > 0; }},
      {"--pids",
       [&](const std::string& v) {
         for (const std::string& pid : split(v)) {
           int number = 0;
           if (!parse_number(pid, &number)) return false;
           o.server_pids.push_back(number);
         }
         return true;
       }},
  };
  for (int i = 2; i < argc; i += 2) {
    auto flag = flags.find(argv[i]);
    if (flag == flags.end()) return invalid_argument(std::string("unknown flag ") + argv[i] + "\n" + help_text());
    if (i + 1 == argc || !flag->second(argv[i + 1])) {
      return invalid_argument(std::string(argv[i]) + ": missing or bad value\n" + help_text());
    }
  }
  if (o.endpoints.empty()) return invalid_argument("--endpoints is missing\n" + help_text());
  return o;
}

}  // namespace fairlead::bench
