# This action has not run on GitHub yet.
name: Debian
description: Prepares a GitHub-hosted Ubuntu runner for .ci/debian.sh, and optionally restores the caches that the gate has saved.

inputs:
  cache:
    description: Whether to restore compiled objects, third-party programs and lint results
    default: "true"
outputs:
  cache-key:
    description: The key under which to save debian-cache.tar in the runner's temporary directory
    value: ${{ steps.cache.outputs.cache-primary-key }}

runs:
  using: composite
  steps:
    # A runner is only guaranteed 14 GB, which is too little for the build trees and Kubernetes.
    - name: Free disk space
      shell: bash
      run: |
        sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift /opt/hostedtoolcache/CodeQL
        df -h /

    - name: Configure the kernel
      shell: bash
      run: |
        # Some tests create user namespaces without root.
        sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
        # The sanitizers of clang 16 crash with more address randomization.
        sudo sysctl vm.mmap_rnd_bits=28
        # Kubernetes needs these modules, and Docker's firewall policy would drop the traffic between its nodes.
        sudo modprobe --all overlay br_netfilter
        sudo iptables --policy FORWARD ACCEPT

    - name: Install Debian
      shell: bash
      run: |
        sudo apt-get update
        sudo apt-get -o DPkg::Lock::Timeout=300 install --yes debootstrap debian-archive-keyring
        sudo .ci/debian.sh true

    # The cache action cannot read or write root's files, so the cache is one archive. A new prefix drops outdated programs.
    - name: Download the cache
      id: cache
      if: inputs.cache == 'true'
      uses: actions/cache/restore@v5
      with:
        path: ${{ runner.temp }}/debian-cache.tar
        key: debian12-${{ hashFiles('e2e/kube/modules/*/go.sum', 'tools/dev/go.sh') }}-${{ github.sha }}
        restore-keys: debian12-${{ hashFiles('e2e/kube/modules/*/go.sum', 'tools/dev/go.sh') }}-

    - name: Unpack the cache
      if: steps.cache.outputs.cache-matched-key != ''
      shell: bash
      run: |
        sudo .ci/debian.sh tar -C /root -x <"$RUNNER_TEMP/debian-cache.tar"
        rm "$RUNNER_TEMP/debian-cache.tar"
