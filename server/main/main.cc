// The entry point of the server program. It selects the command to run.
#include <cstdio>
#include <string>
#include <vector>

#include "server/config/sub_command.h"
#include "server/process/commands/gateway_command.h"
#include "server/process/commands/grpc_proxy_command.h"
#include "server/process/commands/server_command.h"
#include "server/process/environment.h"

int main(int argc, char** argv) {
  using namespace fairlead::server;
  const std::vector<std::string> args = without_program_name({argv + 1, argv + argc});
  if (args.empty() || !is_sub_command(args[0])) return run_server(argv[0], args);
  fairlead::Result<SubCommandLine> line = parse_sub_command(args);
  if (!line.is_ok()) {
    std::fprintf(stderr, "fairlead: %s\n", std::string(line.status().message()).c_str());
    return 1;
  }
  if (!line->help.empty()) {
    std::fputs(line->help.c_str(), stdout);
    return 0;
  }
  prepare_process();
  return line->command == "gateway" ? run_gateway(line->options) : run_grpc_proxy(line->options);
}
