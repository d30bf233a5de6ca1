#!/usr/bin/env python3
"""Issues test certificates with openssl, as DIRECTORY/NAME.crt and NAME.key. Shell scripts run this file:

pki.py DIRECTORY ca NAME [cn=CN] [days=N] [key=rsa]
pki.py DIRECTORY issue NAME [ca=NAME] [cn=CN] [organization=O] [names=SANS] [usage=EKUS] [days=N] [start=TIME end=TIME] [key=rsa]
pki.py DIRECTORY revoke NAME [ca=NAME]
pki.py DIRECTORY crl FILE [ca=NAME]
"""

import dataclasses
import ssl
import subprocess
import sys
from pathlib import Path

NEW_KEY = {
    "ec": ["-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
    "rsa": ["-nodes", "-newkey", "rsa:2048"],
    "rsa1024": ["-nodes", "-newkey", "rsa:1024"],
}
CA_CONFIG = """[test]
database = {0}.db/index
new_certs_dir = {0}.db
crlnumber = {0}.db/crlnumber
certificate = {0}.crt
private_key = {0}.key
rand_serial = yes
default_md = sha256
unique_subject = no
copy_extensions = copy
policy = policy
[policy]
organizationName = optional
commonName = optional
"""


@dataclasses.dataclass(frozen=True)
class Certificate:
    """The paths of a certificate, its private key and its issuer's certificate."""

    cert: Path
    key: Path
    ca: Path

    def server_flags(self) -> list[str]:
        """Omits --trusted-ca-file, because that flag makes the server require client certificates."""
        return [f"--cert-file={self.cert}", f"--key-file={self.key}"]

    def client_auth_flags(self) -> list[str]:
        return [f"--trusted-ca-file={self.ca}", "--client-cert-auth"]

    def peer_flags(self) -> list[str]:
        return ["--peer" + flag[1:] for flag in self.server_flags() + self.client_auth_flags()]

    def client_flags(self) -> list[str]:
        return [f"--cacert={self.ca}", f"--cert={self.cert}", f"--key={self.key}"]

    def context(self, server: bool = False) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.ca)
        context.load_cert_chain(self.cert, self.key)
        return context


class Pki:
    def __init__(self, directory: Path) -> None:
        self.directory = directory.absolute()
        directory.mkdir(parents=True, exist_ok=True)

    def ca(self, name: str = "ca", *, cn: str = "", days: int = 2, key: str = "ec", extension: str = "") -> Certificate:
        """Creates a self-signed CA, replacing any CA of that name."""
        database = self.directory / f"{name}.db"
        database.mkdir(exist_ok=True)
        for file, content in ("index", ""), ("crlnumber", "01\n"), ("config", CA_CONFIG.format(name)):
            (database / file).write_text(content)
        options = [*NEW_KEY[key], *([f"-addext={extension}"] if extension else [])]
        self._openssl(
            "req", "-x509", *options, "-subj", f"/CN={cn or name}", "-days", days, "-keyout", f"{name}.key", "-out", f"{name}.crt"
        )
        return self._paths(name, name)

    def renew_ca(self, name: str = "ca", *, extension: str = "") -> None:
        """Replaces the CA's certificate by one with the same subject and key."""
        options = [f"-addext={extension}"] if extension else []
        self._openssl("req", "-x509", "-key", f"{name}.key", *options, "-subj", f"/CN={name}", "-days", 3, "-out", f"{name}.crt")

    def issue(
        self,
        name: str,
        *,
        ca: str = "ca",
        cn: str | None = None,
        organization: str = "",
        names: str = "IP:127.0.0.1,DNS:localhost",
        usage: str = "serverAuth,clientAuth",
        days: int = 2,
        start: str = "",
        end: str = "",
        key: str = "ec",
        authority_key: str = "",
    ) -> Certificate:
        """Creates the CA if necessary. `cn` defaults to `name`, empty values are omitted, and times look like 20260101000000Z."""
        if not (self.directory / f"{ca}.crt").exists():
            self.ca(ca)
        subject = "/".join(f"{field}={value}" for field, value in (("O", organization), ("CN", name if cn is None else cn)) if value)
        extensions = [f"-addext={field}={value}" for field, value in (("subjectAltName", names), ("extendedKeyUsage", usage)) if value]
        self._openssl("req", *NEW_KEY[key], "-subj", "/" + subject, *extensions, "-keyout", f"{name}.key", "-out", f"{name}.csr")
        validity = [f"-enddate={end}" if end else f"-days={days}", *([f"-startdate={start}"] if start else [])]
        (self.directory / f"{name}.ext").write_text(f"authorityKeyIdentifier={authority_key}")
        identifier = [f"-extfile={name}.ext"] if authority_key else []
        self._sign(ca, "-notext", "-in", f"{name}.csr", "-out", f"{name}.crt", *validity, *identifier)
        return self._paths(name, ca)

    def revoke(self, name: str, *, ca: str = "ca") -> None:
        self._sign(ca, "-revoke", f"{name}.crt")

    def crl(self, file: Path | str, *, ca: str = "ca") -> Path:
        """Atomically writes the revocation list in DER format, which etcd requires. FILE.pem has the same list in PEM format."""
        self._sign(ca, "-gencrl", "-crldays", 2, "-out", f"{file}.pem")
        self._openssl("crl", "-in", f"{file}.pem", "-outform", "DER", "-out", f"{file}.new")
        return (self.directory / f"{file}.new").replace(self.directory / file)

    def _paths(self, name: str, ca: str) -> Certificate:
        return Certificate(self.directory / f"{name}.crt", self.directory / f"{name}.key", self.directory / f"{ca}.crt")

    def _sign(self, ca: str, *args: object) -> None:
        self._openssl("ca", "-batch", "-config", f"{ca}.db/config", "-name", "test", *args)

    def _openssl(self, *args: object) -> None:
        result = subprocess.run(["openssl", *map(str, args)], cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert result.returncode == 0, result.stderr


if __name__ == "__main__":
    if len(sys.argv) < 4 or sys.argv[2] not in ("ca", "issue", "revoke", "crl"):
        sys.exit(__doc__)
    getattr(Pki(Path(sys.argv[1])), sys.argv[2])(sys.argv[3], **dict(option.split("=", 1) for option in sys.argv[4:]))
