// Serves /v2/keys. It parses and authorizes a request, and then reads, watches or proposes a write.
#pragma once

#include <memory>
#include <string>

#include "server/api_v2/auth.h"
#include "server/api_v2/key_request.h"
#include "server/api_v2/response.h"
#include "server/api_v2/watchers.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

class Keys {
 public:
  Keys(const io::World& world, node::Node& node, Auth& auth)
      : loop_(*world.loop), node_(node), auth_(auth), watchers_(*world.loop, node) {}

  void serve(const net::HttpRequest& request, Reply reply);
  void end_watches() { watchers_.end_all(); }

 private:
  void execute(KeyRequest request, Reply reply);
  void write(const KeyRequest& request, Reply reply);
  void wait(const KeyRequest& request, Reply reply);
  void read(KeyRequest request, Reply reply);
  // Responds, unless the listing exceeds `bytes_max`, in which case it returns false.
  bool try_read(const KeyRequest& request, net::HttpReply& reply, size_t bytes_max);

  net::HttpResponse make_response(int status, uint64_t index, std::string body) const;  // `index` is the v2 index
  net::HttpResponse error_response(const v2::Error& error, uint64_t index) const;
  net::HttpResponse error_response(const Status& status) const;

  io::Loop& loop_;
  node::Node& node_;
  Auth& auth_;
  Watchers watchers_;
};

}  // namespace fairlead::api_v2
