// subscribe APP: prints the application's settings, and again whenever they change.
//
// Get the prefix, then watch it from the next revision, so that no change is lost or repeated. A response contains
// complete revisions. The usual mistake is to act on each event, which exposes partial transactions.
// When the watch ends (a restart, a compaction, no leader), the last settings stay in use until a new get succeeds.
#include <grpcpp/grpcpp.h>

#include <cstdlib>
#include <iostream>
#include <map>
#include <thread>

#include "proto/rpc.grpc.pb.h"

using namespace etcdserverpb;

static void use(const std::map<std::string, std::string>& settings) {
  std::cout << "settings:";
  for (const auto& [key, value] : settings) std::cout << ' ' << key << '=' << value;
  std::cout << std::endl;
}

static std::string follow(const std::shared_ptr<grpc::Channel>& channel, const std::string& app) {
  RangeRequest range;
  range.set_key("/config/" + app + "/");
  range.set_range_end("/config/" + app + "0");  // A prefix is a range: '0' follows '/'.
  RangeResponse found;
  grpc::ClientContext getting, watching;
  getting.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(10));
  if (auto status = KV::NewStub(channel)->Range(&getting, range, &found); !status.ok()) return status.error_message();
  std::map<std::string, std::string> settings;
  for (const auto& kv : found.kvs()) settings[kv.key()] = kv.value();
  use(settings);

  WatchRequest request;
  request.mutable_create_request()->set_key(range.key());
  request.mutable_create_request()->set_range_end(range.range_end());
  request.mutable_create_request()->set_start_revision(found.header().revision() + 1);
  watching.AddMetadata("hasleader", "true");  // Otherwise a watch on a partitioned member hangs silently.
  auto stream = Watch::NewStub(channel)->Watch(&watching);
  stream->Write(request);
  for (WatchResponse response; stream->Read(&response);) {
    if (response.canceled()) watching.TryCancel();  // The stream outlives its watch.
    for (const auto& event : response.events()) {
      settings[event.kv().key()] = event.kv().value();
      if (event.type() == mvccpb::Event::DELETE) settings.erase(event.kv().key());
    }
    if (!response.events().empty()) use(settings);
  }
  return stream->Finish().error_message();
}

int main(int argc, char** argv) {
  if (argc != 2) return std::cerr << "usage: subscribe APP\n", 2;
  const char* endpoint = std::getenv("ENDPOINT");
  grpc::ChannelArguments options;
  options.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 10'000);  // Detects a server that lost power.
  auto plain = grpc::InsecureChannelCredentials();
  auto channel = CreateCustomChannel(endpoint ? endpoint : "localhost:2379", plain, options);
  for (;; std::this_thread::sleep_for(std::chrono::seconds(1))) std::cerr << follow(channel, argv[1]) + "\n";
}
