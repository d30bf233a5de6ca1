// Keeps an archive current, as a state machine: it continues the newest generation of its source's timeline, and starts a
// new one when needed. The store has all of its durable state.
//
//   Attaching -> FirstBase -> Recording <-> Renewing
//
// Attaching goes straight to Recording if a generation can be continued. When a recorder ends, the archiver enters the phase
// of the remaining one, or Attaching if there is none.
#pragma once

#include <list>
#include <variant>

#include "ctl/backup/archiver/check_schedule.h"
#include "ctl/backup/archiver/maintenance.h"
#include "ctl/backup/archiver/other_archiver.h"
#include "ctl/backup/archiver/recorder.h"

namespace fairlead::archive {

class Archiver {
 public:
  struct Options {
    std::string root;       // PREFIX/NAME/
    int64_t window_ms = 0;  // 0 keeps everything
    GenerationPolicy::Options generations = {};
  };

  Archiver(Session& session, const Options& options)
      : session_(session),
        root_(options.root),
        policy_(session, catalog_, options.generations),
        maintenance_(session, catalog_, policy_, reporter_, root_, options.window_ms) {}

  void read_lag();  // Takes the lag from the store, so that a restart does not reset it. Call it before run().
  Status run();     // Returns when the session stops, or after an error in the settings.
  Report report() { return reporter_.report(); }  // thread-safe

 private:
  struct Attaching {                        // looks for a generation to continue
    std::optional<uint64_t> demoted_epoch;  // The archive has all writes of the source, which is demoted.
  };
  struct FirstBase {  // takes a base backup, while nothing records changes
    std::unique_ptr<Recorder> next;
  };
  struct Recording {
    std::unique_ptr<Recorder> current;
  };
  struct Renewing {  // keeps recording during a base backup, so that the two generations overlap
    std::unique_ptr<Recorder> current, next;
  };
  using Phase = std::variant<Attaching, FirstBase, Recording, Renewing>;

  // These react to recorders that have completed a base backup, or have ended.
  static Status advance(Attaching&) { return {}; }
  Status advance(FirstBase& phase);
  Status advance(Recording& phase);
  Status advance(Renewing& phase);
  Status begin_recording(std::unique_ptr<Recorder> with_base);
  Status on_recorder_ended(std::unique_ptr<Recorder> recorder, Phase remaining);

  // These react to a listing of the archive.
  Status check();
  Status attach(Attaching& phase, const std::vector<Generation>& all);
  Status supervise(Recording& phase, const std::vector<Generation>& all);
  Status start_base(const std::vector<Generation>& all);

  void enter(Phase phase);
  Recorder* current() const;  // These return null if the phase has no such recorder.
  Recorder* next() const;
  bool has_ended(const Recorder& recorder) const { return recorder.done() && !session_.stopping; }
  bool has_news() const;
  bool check_is_due();
  int64_t now() const { return session_.env.now_ms(); }

  Session& session_;
  const std::string root_;
  const std::unique_ptr<backup::Store> store_ = session_.open_store();
  Catalog catalog_{*store_};
  ArchivedCluster cluster_{session_, catalog_, root_};
  GenerationPolicy policy_;
  Reporter reporter_{session_};
  Maintenance maintenance_;
  CheckSchedule schedule_;
  std::optional<OtherArchiver> other_;  // set after it has displaced one of the recorders
  Phase phase_;
  std::list<std::unique_ptr<Recorder>> retired_;  // They end at their next consistent point.
};

}  // namespace fairlead::archive
