// A program's connection to a site. It moves to another member after a failure, and logs in when a member asks for that.
#pragma once

#include "server/sim/program.h"
#include "server/sim/site.h"

namespace fairlead::sim {

class SiteLink final : public replicator::Connection {
 public:
  SiteLink(Program& program, Site& site) : program_(program), site_(site), member_(program.random() / 2 % kMembers) {}

  Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite& response) override {
    Status status = send(method, request, response);
    if (!needs_login(status)) return status;
    etcdserverpb::AuthenticateRequest login;
    login.set_name("root");
    login.set_password("root");
    etcdserverpb::AuthenticateResponse reply;
    status = send("/etcdserverpb.Auth/Authenticate", login, reply);
    if (!status.is_ok()) return status.code() == Code::kCancelled ? status : unavailable(std::string(status.message()));
    site_.token = reply.token();
    status = send(method, request, response);
    return needs_login(status) ? unavailable(std::string(status.message())) : status;
  }

 private:
  static bool needs_login(const Status& status) {
    return status.code() == Code::kUnauthenticated || status.message().ends_with("user name is empty") ||
           status.message().ends_with("revision of auth store is old");
  }

  Status send(std::string_view method, const google::protobuf::MessageLite& request,
              google::protobuf::MessageLite& response) {
    constexpr int64_t kTimeoutMs = 1500;
    RETURN_IF_ERROR(program_.sleep(0));
    const Site::Response pending = site_.call(member_, std::string(method), request.SerializeAsString());
    program_.wait(kTimeoutMs, [&] { return pending->has_value(); });
    RETURN_IF_ERROR(program_.sleep(0));
    const Result<std::string> reply = pending->value_or(unavailable("timed out"));
    if (reply.code() == Code::kUnavailable) member_ = (member_ + 1) % kMembers;
    if (reply.is_ok()) CHECK(response.ParseFromString(*reply), "malformed response");
    return reply.status();
  }

  Program& program_;
  Site& site_;
  size_t member_;
};

}  // namespace fairlead::sim
