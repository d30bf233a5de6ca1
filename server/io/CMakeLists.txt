fairlead_library(fairlead_io
  SOURCES io.cc log_format.cc real/address.cc real/cpu_profile.cc real/dial.cc real/directories.cc real/disk.cc real/disk_writers.cc real/log_sink.cc real/logger.cc real/lookup_workers.cc real/loop.cc real/names.cc real/net.cc real/process_stats.cc real/standard_output.cc real/symbols.cc real/tcp_info.cc real/thread.cc real/watchdog.cc
          real/workers.cc real/world.cc
  DEPS fairlead_base Deps::uring ZLIB::ZLIB Threads::Threads rt ${CMAKE_DL_LIBS})
fairlead_test(io_real_test SOURCES real/loop_test.cc real/net_test.cc real/names_test.cc real/process_stats_test.cc real/disk_test.cc real/seccomp_test.cc real/logger_test.cc real/watchdog_test.cc real/workers_test.cc real/write_back_pacer_test.cc
  DEPS fairlead_io)

fairlead_library(fairlead_io_sim
  SOURCES sim/disk.cc sim/net.cc sim/prng.cc sim/process.cc sim/scheduler.cc sim/world.cc
  DEPS fairlead_io)
fairlead_test(io_sim_test SOURCES sim/disk_test.cc sim/world_test.cc DEPS fairlead_io_sim)
