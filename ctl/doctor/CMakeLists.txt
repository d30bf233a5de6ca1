fairlead_library(fairlead_ctl_doctor
  COLD_SOURCES doctor.cc screen.cc status.cc take_survey.cc top.cc
  DEPS fairlead_ctl_client)
