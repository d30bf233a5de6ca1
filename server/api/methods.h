// The properties of every gRPC method. A method must state all of them, so that a new rule cannot overlook a method and
// a new method cannot overlook a rule.
#pragma once

#include <cstdint>
#include <string_view>

#include "server/audit/line.h"

namespace fairlead::api {

enum class Access : uint8_t { kOpen, kAnyUser, kDiagnosis, kAdmin, kKeys };  // access.h describes them.

// What a method reads or writes. A member with a CORRUPT alarm serves only kNone.
enum class Data : uint8_t {
  kNone,
  kMetadata,  // users and replication
  kSnapshot,  // It needs a complete copy of the keys.
  kKeys,      // Keys and leases are served only if the replication role and the primary gate allow it.
};

enum class OnLearner : uint8_t { kRejected, kServed };

// A stopping member waits for finite calls and ends the others.
enum class Duration : uint8_t {
  kFinite,
  kEndless,
  kKeepAlive,  // It is endless, but a new stream is served for a moment.
  kWait,       // It is unary, and waits for a lock or an election.
};

// A rate limit must not make leases expire, keep locks from being released, or end all watches of a client.
enum class RateLimit : uint8_t {
  kExempt,
  kApplies,
  kUnlessUnlock,  // It does not apply if the only write is the deletion of one leased key.
};

// Selects what happens to an audited call while a strict audit log is failing.
enum class StrictAudit : uint8_t { kRejects, kServes };

struct Method {
  constexpr Method(std::string_view method_path, Access who, Data what, OnLearner learner, Duration length,
                   RateLimit rate, audit::Event kind, StrictAudit strict)
      : path(method_path),
        access(who),
        data(what),
        on_learner(learner),
        duration(length),
        rate_limit(rate),
        event(kind),
        strict_audit(strict) {}

  std::string_view path;
  Access access;
  Data data;
  OnLearner on_learner;
  Duration duration;
  RateLimit rate_limit;
  audit::Event event;  // A Txn or an Alarm call may turn out to be a read.
  StrictAudit strict_audit;
};

// A method that is not listed has an empty path and the strictest properties, and auth_test.cc fails.
const Method& method_of(std::string_view path);

}  // namespace fairlead::api
