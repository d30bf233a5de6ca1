fairlead_binary(fairlead-operator COLD_SOURCES main.cc DEPS fairlead_controller build_info CLI11::CLI11)
