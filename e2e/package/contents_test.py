"""Checks and runs the archives, Debian packages and images of each architecture. Foreign programs run under qemu-user."""

import gzip
import json
import re
import shutil
import subprocess
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from harness import ROOT, Member, Process, run
from release import CPUS, DEBS, ETCD_VERSION, IMAGES, NAMES, NATIVE, RELEASE, TAGS, VERSION, unpack_archive

PROGRAMS = "fairlead", "fairleadctl", "kubectl-fairlead"
CLIENT_UNITS = "fairlead-archive", "fairlead-replicate"
MAN_PAGES = {
    "fairlead": ["--listen-client-urls", "ETCD_DATA_DIR", "--experimental-leasing-prefix"],
    "fairleadctl": ["fairleadctl member add", "--peer-urls", "--command-timeout", "fairleadctl v2 user add"],
    "kubectl-fairlead": ["--kubeconfig", "--safety-backup"],
    "fairlead-operator": ["--default-image", "fairlead-operator local"],
}


@pytest.fixture(scope="module", params=DEBS)
def arch(request):
    return request.param


@pytest.fixture(scope="module")
def archive(module_work, arch):
    return unpack_archive(module_work, arch)


@pytest.fixture(scope="module")
def deb(module_work, arch):
    assert run("dpkg-deb", "--field", DEBS[arch], "Architecture").stdout.strip() == arch
    run("dpkg-deb", "--extract", DEBS[arch], module_work / arch)
    return module_work / arch


def write(root: Path, name: str, content: bytes) -> None:
    path = root / name.lstrip("/")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    path.chmod(0o755)


def chroot(root: Path, arch: str, *flags: str) -> list:
    """Returns a command prefix. For a foreign architecture it copies qemu, whose libraries the programs cannot use."""
    if arch == NATIVE:
        return ["chroot", *flags, root]
    qemu = shutil.which(f"qemu-{CPUS[arch]}")
    for name in [qemu, *re.findall(r"(/\S+) \(0x", run("ldd", qemu, code=None).stdout)]:
        write(root, name, Path(name).read_bytes())
    return ["chroot", *flags, root, qemu]


def check_server(work: Path, prefix: list, directory: str, data: str = "/data") -> None:
    version = run(*prefix, f"{directory}/fairlead", "--version").stdout
    assert f"Fairlead Version: {VERSION}\n" in version and "Commit: " in version and "Feature level: " in version
    member = Member(work, prefix=prefix, program=f"{directory}/fairlead", flags=[f"--data-dir={data}"]).start()
    client = *prefix, f"{directory}/fairleadctl"
    run(*client, *member.client_flags(), "--command-timeout=60s", "put", "color", "blue")
    assert run(*client, "v2", *member.client_flags(), "set", "uses", "libcurl").stdout == "libcurl\n"
    member.kill()
    assert member.start().get("color") == "blue"
    assert member.stop() == 0


def test_checksums_cover_every_file():
    checked = re.findall(r"(.*): OK", run("sha256sum", "--check", "SHA256SUMS", cwd=RELEASE).stdout)
    assert {*checked, "SHA256SUMS"} == {file.name for file in RELEASE.iterdir()}


def test_programs_are_static(archive, deb):
    for name in PROGRAMS:
        headers = run("readelf", "--wide", "--program-headers", "--dynamic", archive / name).stdout
        assert "INTERP" not in headers and "NEEDED" not in headers
        run("cmp", archive / name, deb / "usr/bin" / name)


def test_archive_runs_without_libraries(work, arch, archive):
    check_server(work, chroot(archive, arch), "")
    assert VERSION in run(*chroot(archive, arch), "/kubectl-fairlead", "--version").stdout


def test_archive_in_the_layout_of_etcd(work, arch):
    name = f"etcd-v{ETCD_VERSION}-linux-{arch}"
    run("tar", "-C", work, "-xzf", RELEASE / f"{name}-fairlead-{VERSION}.tar.gz")
    for command in ("/etcd --version", "/etcdctl version", "/etcdutl version"):
        assert ETCD_VERSION in run(*chroot(work / name, arch), *command.split()).stdout


def test_package_runs_without_libraries(work, arch, deb):
    check_server(work, chroot(deb, arch), "/usr/bin")


class EmptyBucket(BaseHTTPRequestHandler):
    def do_GET(self):
        body = b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


@pytest.mark.parametrize("host", ["in-hosts.test", "in-dns.test"])
def test_names_and_certificates_of_another_distribution(private_network, work, pki, arch, archive, host):
    root, certificate = work / "root", pki.issue("server", names=f"DNS:{host}")
    for file in (archive / "fairlead", archive / "fairleadctl", certificate.cert, certificate.key):
        write(root, file.name, file.read_bytes())
    write(root, "etc/nsswitch.conf", b"passwd: sss systemd\nhosts: mymachines mdns4_minimal [NOTFOUND=return] resolve myhostname\n")
    write(root, "etc/hosts", b"127.0.0.1 in-hosts.test\n")
    write(root, "etc/resolv.conf", b"nameserver 127.0.0.1\n")
    Process(
        work / "dns.log",
        "dnsmasq",
        "--no-daemon",
        "--conf-file=/dev/null",
        "--no-resolv",
        "--no-hosts",
        "--local=/test/",
        "--host-record=in-dns.test,127.0.0.1",
    ).spawn().wait_for_log("started")
    prefix = chroot(root, arch)
    client = *prefix, "/fairleadctl", "--dial-timeout=60s", "--command-timeout=60s"

    with HTTPServer(("127.0.0.1", 0), EmptyBucket) as s3:
        s3.socket = certificate.context(server=True).wrap_socket(s3.socket, server_side=True)
        threading.Thread(target=s3.serve_forever, daemon=True).start()
        command = *client, "snapshot", "list", "s3://bucket", f"--s3-endpoint=https://{host}:{s3.server_port}"
        env = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": work.name, "AWS_REGION": "test", "SSL_CERT_FILE": None}
        try:
            write(root, "etc/pki/tls/certs/ca-bundle.crt", pki.ca("other").cert.read_bytes())
            rejected = run(*command, env=env, code=None)
            assert rejected.returncode and "certificate" in rejected.stderr
            write(root, "etc/pki/tls/certs/ca-bundle.crt", certificate.ca.read_bytes())
            run(*command, env=env)
        finally:
            s3.shutdown()

    # Two members have a quorum only if they resolve each other's names.
    for n in (1, 2):
        Process(
            work / f"m{n}.log",
            *prefix,
            "/fairlead",
            f"--name=m{n}",
            "--cert-file=/server.crt",
            "--key-file=/server.key",
            f"--listen-client-urls=https://127.0.0.1:{n}379",
            f"--advertise-client-urls=https://{host}:{n}379",
            f"--listen-peer-urls=http://127.0.0.1:{n}380",
            f"--initial-advertise-peer-urls=http://{host}:{n}380",
            f"--initial-cluster=m1=http://{host}:1380,m2=http://{host}:2380",
        ).spawn()
    assert run(*client, f"--endpoints=https://{host}:1379", "put", "a", "b", env=env).stdout == "OK\n"


@pytest.mark.parametrize("name", TAGS)
def test_image_runs(work, arch, name):
    image, root = work / "image", work / "root"
    run("skopeo", "copy", f"--override-arch={arch}", f"oci-archive:{IMAGES}:localhost/{name}:{TAGS[name]}", f"dir:{image}")
    manifest = json.loads((image / "manifest.json").read_text())
    config, layer = (image / blob["digest"].removeprefix("sha256:") for blob in (manifest["config"], *manifest["layers"]))
    assert json.loads(config.read_text())["architecture"] == arch
    root.mkdir()
    run("tar", "-C", root, "-xf", layer)
    assert f"Architecture: {arch}\n" in (root / "var/lib/dpkg/status.d/libc6").read_text()
    assert (root / "usr/share/doc/fairlead/licenses/libc6.copyright").exists()
    prefix = chroot(root, arch, "--userspec=65532:65532")
    if name == "fairlead":
        run(*prefix, "/bin/chown", "65532:65532", "/var/lib/fairlead")
        check_server(work, prefix, "/usr/local/bin", "/var/lib/fairlead/data")
    elif name == "etcd":
        check_server(work, chroot(root, arch), "/usr/local/bin", "/var/lib/etcd")
    elif name == "fairlead-bitnami":
        assert run(*prefix, "/bin/bash", "-c", "echo $MACHTYPE").stdout.startswith(CPUS[arch])
        assert VERSION in run(*prefix, "/opt/bitnami/etcd/bin/etcd", "--version").stdout
    else:
        assert VERSION in run(*prefix, "/usr/local/bin/fairlead-operator", "--version").stdout
        assert (root / "usr/share/zoneinfo/Europe/Berlin").exists()


def test_podman_loads_the_images(private_mounts, work):
    def docker(*args: object) -> str:
        return run(ROOT / "e2e/docs/docker/docker", *args, env={"FAIRLEAD_DOCKER": work / "docker"}).stdout

    # Debian 12's Podman fails to read compressed archives.
    (work / "images.tar").write_bytes(gzip.decompress(IMAGES.read_bytes()))
    docker("load", "-i", work / "images.tar")
    for name in NAMES:
        for arch in DEBS:
            tag = VERSION if arch == min(DEBS) else f"{VERSION}-{arch}"
            assert docker("image", "inspect", "--format={{.Architecture}}", f"localhost/{name}:{tag}").strip() == arch


def check_documentation(manual: Path, man: Path) -> None:
    assert (manual / "docs/install.md").exists()
    for page in manual.rglob("*.md"):
        text = re.sub(r"^```.*?^```$", "", page.read_text(), flags=re.DOTALL | re.MULTILINE)
        assert not [link for link in re.findall(r"\]\((?![a-z]+:)([^)\s#]+)", text) if not (page.parent / link).exists()], page
    for name, expected in MAN_PAGES.items():
        text = run("man", "--warnings", "-M", man, name, env={"MANWIDTH": 200}, stderr=subprocess.STDOUT).stdout
        assert text.startswith(name.upper()) and "troff:" not in text and str(ROOT / "build") not in text
        assert not [words for words in expected if words not in text], name


def test_documentation(archive, deb):
    check_documentation(archive / "manual", archive / "man")
    check_documentation(deb / "usr/share/doc/fairlead", deb / "usr/share/man")


@pytest.mark.parametrize("unit", CLIENT_UNITS)
def test_client_units(archive, deb, unit):
    assert "\nExecStart=fairleadctl " in (archive / f"{unit}.service").read_text()
    assert (archive / f"{unit}.default").read_text() == (deb / "etc/default" / unit).read_text()
    sandbox = (deb / "lib/systemd/system/fairlead.service").read_text().partition("NoNewPrivileges")[2]
    assert sandbox and (deb / f"lib/systemd/system/{unit}.service").read_text().endswith(sandbox)


def test_cmake_install(work):
    run("cmake", "--install", ROOT / "build", "--prefix=/opt/kv", env={"DESTDIR": work})
    prefix = work / "opt/kv"
    assert "\nExecStart=/opt/kv/bin/fairlead\n" in (prefix / "lib/systemd/system/fairlead.service").read_text()
    for unit in CLIENT_UNITS:
        assert "\nExecStart=/opt/kv/bin/fairleadctl " in (prefix / f"lib/systemd/system/{unit}.service").read_text()
        assert (prefix / f"share/doc/fairlead/packaging/{unit}.default").exists()
    check_documentation(prefix / "share/doc/fairlead", prefix / "share/man")
    check_server(work, [], f"{prefix}/bin", f"{work}/data")


def test_each_library_of_the_sbom_has_a_licence(arch, archive, deb):
    dependencies = json.loads((RELEASE / f"fairlead-{VERSION}.cdx.json").read_text())["dependencies"]
    for file, licenses in (archive.name, archive / "licenses"), (DEBS[arch].name, deb / "usr/share/doc/fairlead/licenses"):
        purls = urllib.parse.unquote(" ".join(purl for one in dependencies if one["ref"].startswith(file) for purl in one["dependsOn"]))
        packages = dict(re.findall(r"/([^/@]+)@\S+arch=(\w+)", purls))
        assert packages.items() >= {"curl": "source", "libc6-dev": arch, "libssl-dev": arch, "nlohmann-json3-dev": "all"}.items()
        assert "pkg:npm/preact@" in purls
        assert packages.keys() == {path.stem for path in licenses.glob("*.copyright")}
        assert (licenses / "common-licenses/LGPL-2.1").exists() and "glibc=" in (licenses / "README").read_text()
