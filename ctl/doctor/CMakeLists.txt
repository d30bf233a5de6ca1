fairlead_library(fairlead_ctl_doctor
  COLD_SOURCES audit.cc doctor.cc history.cc screen.cc status.cc take_survey.cc top.cc usage.cc check_migration.cc etcd_settings.cc
  DEPS fairlead_ctl_client fairlead_config)
fairlead_reuse_headers(fairlead_ctl_doctor fairlead_proto_grpc)
