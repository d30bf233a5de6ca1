fairlead_library(fairlead_settings
  COLD_SOURCES member_settings.cc settings_log.cc tls_setup.cc
  DEPS fairlead_process fairlead_server_member)
