// A replicator's connection to a cluster. Unlike Client, it stays with one member for as long as that member responds,
// because members keep state for their readers. It is not thread-safe.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "ctl/client/client.h"
#include "server/replicator/cluster.h"

namespace fairlead::ctl {

class GrpcConnection final : public replicator::Connection {
 public:
  // `name` is for errors. A standby receives the users of its source, so the login of `fallback` is tried as well.
  GrpcConnection(std::string name, ClientOptions options, const ClientOptions& fallback = {});

  Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite& response) override;

  // Streams use the member and the token of the last call.
  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }
  void prepare(grpc::ClientContext& context) const;
  Status error_of(const grpc::Status& status) const;

  const ClientOptions& options() const { return options_; }
  const std::string& endpoint() const { return options_.endpoints[current_]; }

 private:
  grpc::Status send(std::string_view method, const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite& response);
  grpc::Status log_in();

  const std::string name_;
  const ClientOptions options_;
  std::vector<std::pair<std::string, std::string>> logins_;
  size_t current_ = 0;
  std::shared_ptr<grpc::Channel> channel_;
  std::string token_;
  bool sent_ = false;  // The last request may have reached a member.
};

}  // namespace fairlead::ctl
