#include "server/node/alarm_changes.h"

#include "base/planted.h"
#include "base/text.h"

namespace fairlead::node {

void AlarmChanges::change(state::AlarmAction action, state::Alarm alarm, AlarmDone done, CallActive active) {
  if (alarm.type == state::AlarmType::kNone) {  // a no-op, as in etcd
    replica_.post([done = std::move(done)] { done(Status(), {}); });
    return;
  }
  const bool stays_here = PLANTED(kDisarmNotForwarded) && action != state::AlarmAction::kActivate;
  proposals_.propose_entry(
      state::kEntryAlarm, state::encode_alarm({action, alarm}), stays_here ? OnFollower::kFail : OnFollower::kForward,
      [this, action, alarm, done = std::move(done)](const Status& status, const mvcc::ApplyResult*) {
        std::vector<state::Alarm> out;
        if (status.is_ok() && (action == state::AlarmAction::kActivate || last_change_ == replica_.state().applied()))
          out.push_back(alarm);
        done(status, out);
      },
      std::move(active));
}

void AlarmChanges::list(state::AlarmType type, AlarmDone done) {
  barrier_.wait([this, type, done = std::move(done)](const Status& status) {
    done(status, status.is_ok() ? replica_.state().alarms().of(type) : std::vector<state::Alarm>());
  });
}

void AlarmChanges::on_applied(const state::AlarmCommand& command) {
  last_change_ = replica_.state().applied();
  const bool raised = command.action == state::AlarmAction::kActivate;
  replica_.stats.space_alarms += raised && command.alarm.type == state::AlarmType::kNoSpace;
  replica_.logger().warn(raised ? "alarm raised" : "alarm disarmed",
                         {{"alarm", state::alarm_name(command.alarm.type)},
                          {"member-id", hex(command.alarm.member.value)},
                          {"name", replica_.name_of(command.alarm.member)}});
}

}  // namespace fairlead::node
