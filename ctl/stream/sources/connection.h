// A replicator's connection to a cluster. It stays with one member for as long as that member responds, because members
// keep state for their readers. It is not thread-safe.
#pragma once

#include <memory>
#include <string>

#include "ctl/client/client.h"
#include "ctl/stream/cluster.h"

namespace fairlead::ctl {

class GrpcConnection final : public replicator::Connection {
 public:
  // `name` is for errors. A standby receives the users of its source, so the login of `fallback` is tried as well.
  GrpcConnection(std::string name, ClientOptions options, const ClientOptions& fallback = {});

  Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite& response) override;

  // Streams use the member and the token of the last call.
  std::shared_ptr<grpc::Channel> channel() { return client_.member_channel(endpoint()); }
  void prepare(grpc::ClientContext& context) { client_.prepare(context, false, true); }
  Status error_of(const grpc::Status& status) const;

  const ClientOptions& options() const { return client_.options(); }
  const std::string& endpoint() const { return client_.endpoints()[current_]; }

 private:
  grpc::Status send(std::string_view method, const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite& response);

  const std::string name_;
  Client client_;
  size_t current_ = 0;
  bool sent_ = false;  // The last request may have reached a member.
};

}  // namespace fairlead::ctl
