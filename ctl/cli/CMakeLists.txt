fairlead_library(fairlead_ctl_cli
  COLD_SOURCES command.cc exit.cc flag_check.cc go_format.cc input.cc print.cc progress.cc result_file.cc suggest.cc
  DEPS fairlead_bolt fairlead_base fairlead_proto)
