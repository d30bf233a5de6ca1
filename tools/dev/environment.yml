# The compiler, libraries and test tools from conda-forge, for any Linux with glibc 2.28 or later. ./dev installs them without root.
name: fairlead
channels:
  - conda-forge
  - nodefaults
dependencies:
  - sysroot_linux-64=2.28  # ./dev uses sysroot_linux-aarch64 on arm64.
  - gxx=14.4.0
  - binutils=2.46.1
  - cmake=4.4.4
  - ninja=1.13.2
  - ccache=4.14
  - mold=2.40.4
  - nodejs=22.22.3
  - pkg-config=0.29.2
  - python=3.12.15
  - pytest=9.1.1
  - pytest-xdist=3.8.0
  - hpack=4.2.0
  - benchmark=1.9.5
  - cli11=2.7.2
  - cpp-httplib=0.43.2
  - curl=8.23.0
  - gtest=1.18.0
  - libabseil=20260526.0
  - libboost-headers=1.91.0
  - libgrpc=1.83.1
  - libnghttp2=1.68.1
  - libprotobuf=7.35.1
  - liburing=2.14
  - libxcrypt=4.4.38
  - nlohmann_json=3.12.0
  - openssl=3.6.5
  - prometheus-cpp=1.3.0
  - pugixml=1.15
  - yaml-cpp=0.8.0
  - zlib=1.3.2
  - zstd=1.5.7
