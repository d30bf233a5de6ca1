fairlead_library(fairlead_config
  COLD_SOURCES options.cc flags.cc gates.cc values.cc help.cc log_rotation.cc sub_command.cc config_file.cc discovery_service_options.cc
  DEPS fairlead_base)
target_link_libraries(fairlead_config PRIVATE Deps::yaml nlohmann_json::nlohmann_json)
fairlead_test(options_test SOURCES options_test.cc sub_command_test.cc DEPS fairlead_config)
fairlead_fuzz(config SOURCES config_fuzz.cc DEPS fairlead_config)
