find_package(CLI11 REQUIRED)
fairlead_binary(fairlead-operator COLD_SOURCES main.cc DEPS fairlead_controller CLI11::CLI11)
