// The entry point of fairlead-local, which `fairlead-operator local` also starts.
#include <CLI/CLI.hpp>

#include "base/build_info.h"
#include "operator/local/local.h"

int main(int argc,
         char** argv) {  // NOLINT(bugprone-exception-escape): CLI11 throws otherwise only for bugs in this file
  fairlead::local::Options options;
  CLI::App app{"Runs FairleadClusters as local processes, without Kubernetes."};
  app.set_version_flag("--version", fairlead::version_text("fairlead-local"));
  app.add_option("-f,--filename", options.files, "YAML file with objects to create; can be repeated");
  app.add_option("--port", options.port, "port of the API server on 127.0.0.1; 0 selects a free port")
      ->check(CLI::Range(0, 65535))
      ->capture_default_str();
  app.add_option("--dir", options.directory,
                 "new directory for volumes, logs and the kubeconfig; removed on exit (default: in $TMPDIR)");
  app.add_option("--bin-dir", options.bin_directory,
                 "directory that contains fairlead and fairleadctl (default: the directory of this program)");
  CLI11_PARSE(app, argc, argv);
  return fairlead::local::run(options);
}
