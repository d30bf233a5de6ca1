"""Credentials, encryption, addressing and provider-specific responses of object stores.

versitygw checks every signature and checksum. Mocks on loopback simulate STS, the container agent and other providers' errors."""

import contextlib
import datetime
import hashlib
import hmac
import json
import re
import secrets
import urllib.parse
from pathlib import Path

import pytest
from archives import Archive
from backup_support import Bucket, save, snapshot
from ctl_support import http_server
from harness import run

STORE = "s3://backups/a"
ROLE = "arn:aws:iam::123456789012:role/backup"
SSE = "x-amz-server-side-encryption"


def write(path, text):
    path = Path(path)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    return str(path)


def keys(bucket):
    return {"AccessKeyId": bucket.env["AWS_ACCESS_KEY_ID"], "SecretAccessKey": bucket.env["AWS_SECRET_ACCESS_KEY"]}


def without_keys(env, home, **options):
    return {"HOME": home, "AWS_ENDPOINT_URL": env["AWS_ENDPOINT_URL"], **options}


def listing(env, *flags, **options):
    return snapshot("list", STORE, *flags, env=env, **options)


def assert_error(result, text):
    assert result.returncode != 0 and text in result.stderr


def authorization(request, secret):
    """Recomputes the request's Authorization header from its current headers."""
    credential, listed = re.search("Credential=([^,]*), SignedHeaders=([^,]*)", request.headers["Authorization"]).groups()
    names, scope = [name for name in listed.split(";") if name in request.headers], credential.split("/", 1)[1]
    url = urllib.parse.urlsplit(request.path)
    canonical = "\n".join(
        [
            request.command,
            url.path,
            url.query,
            *(f"{name}:{request.headers[name]}" for name in names),
            "",
            ";".join(names),
            request.headers["x-amz-content-sha256"],
        ]
    )
    text = "\n".join(["AWS4-HMAC-SHA256", request.headers["x-amz-date"], scope, hashlib.sha256(canonical.encode()).hexdigest()])
    mac = b"AWS4" + secret.encode()
    for part in (*scope.split("/"), text):
        mac = hmac.digest(mac, part.encode(), "sha256")
    return f"AWS4-HMAC-SHA256 Credential={credential}, SignedHeaders={';'.join(names)}, Signature={mac.hex()}"


def with_sessions(bucket, respond=lambda _: None):
    """versitygw refuses session tokens that it has not issued. This checks that one is signed, and signs the request without it."""

    def check(request):
        secret, given = bucket.env["AWS_SECRET_ACCESS_KEY"], request.headers["Authorization"]
        if "x-amz-security-token" not in given or given != authorization(request, secret):
            return 403, "SignatureDoesNotMatch"
        response = respond(request)
        del request.headers["x-amz-security-token"]
        request.headers.replace_header("Authorization", authorization(request, secret))
        return response

    return bucket.proxy(check)


@contextlib.contextmanager
def issuer(bucket, lifetime=3600, errors=(), on_call=lambda: None):
    """Mocks STS (POST) and the container agent (GET). Yields the URL and the calls. The session token is the number of the call."""
    calls, errors = [], list(errors)

    def respond(request, form):
        calls.append({**dict(urllib.parse.parse_qsl(form.decode())), "Authorization": request.headers["Authorization"]})
        on_call()
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=lifetime)
        status, fields = 200, {**keys(bucket), "SessionToken" if form else "Token": str(len(calls)), "Expiration": expiry.isoformat()}
        if errors:
            status, code = errors.pop(0)
            fields = {"Code": code}
        return status, {}, ("".join(f"<{k}>{v}</{k}>" for k, v in fields.items()) if form else json.dumps(fields)).encode()

    with http_server(respond) as url:
        yield url, calls


def test_profiles(work):
    bucket = Bucket(work, "--region", "eu-west-3")
    lines = "aws_access_key_id = {AccessKeyId}\r\nAWS_SECRET_ACCESS_KEY={SecretAccessKey}\r\n".format(**keys(bucket))
    common = f"s3 =\n  addressing_style = path\nregion = eu-west-3\nendpoint_url = {bucket.url}\n"
    output = write(f"{work}/key s.json", json.dumps({"Version": 1, **keys(bucket)}))
    write(f"{work}/.aws/credentials", f"\ufeff# comment\r\n[default]\r\n{lines}")
    write(
        f"{work}/.aws/config",
        f"[default]\n{common}aws_secret_access_key = old\n"
        + "".join(
            f"[profile {name}]\n{common}{text}\n"
            for name, text in {
                "keys": lines,
                "quoted": "aws_access_key_id = \"{AccessKeyId}\" # old\naws_secret_access_key = '{SecretAccessKey}'".format(**keys(bucket)),
                "process": f'credential_process = cat "{output}"',
                "broken": "credential_process = false",
                "half": "aws_access_key_id = a",
                "loop": f"role_arn = {ROLE}\nsource_profile = loop",
                "sso": "sso_account_id = 1",
            }.items()
        ),
    )
    env = {"HOME": work}
    for profile in ("", "keys", "quoted", "process"):
        listing({**env, "AWS_PROFILE": profile})
    for profile, text in {"typo": "'typo' is neither", "broken": "failed", "half": "missing", "loop": "a loop", "sso": "SSO"}.items():
        assert_error(listing(without_keys(bucket.env, work, AWS_PROFILE=profile), code=None), text)
    listing({**bucket.env, "HOME": work, "AWS_PROFILE": "typo"}, "--s3-region", "eu-west-3")


def test_a_profile_assumes_a_role(work, bucket):
    with issuer(bucket) as (sts, calls), with_sessions(bucket) as env:
        config = write(
            f"{work}/config",
            f"[default]\nrole_arn = {ROLE}\nsource_profile = base\nexternal_id = a&b\n"
            f"[profile base]\naws_access_key_id = BASE\naws_secret_access_key = {secrets.token_hex()}\n",
        )
        listing(without_keys(env, work, AWS_CONFIG_FILE=config, AWS_ENDPOINT_URL_STS=sts))
        [call] = calls
        assert (call["Action"], call["RoleArn"], call["ExternalId"]) == ("AssumeRole", ROLE, "a&b")
        assert "Credential=BASE/" in call["Authorization"] and "/us-east-1/sts/" in call["Authorization"]


def test_a_web_identity_token_is_read_again_for_each_renewal(work, bucket, source):
    with with_sessions(bucket) as store:
        token = write(f"{work}/token", "first+\n")
        errors = [(400, "ExpiredTokenException"), (400, "IDPCommunicationError"), (400, "InvalidIdentityToken")]
        with issuer(bucket, lifetime=1, errors=errors, on_call=lambda: write(token, secrets.token_hex())) as (sts, calls):
            env = without_keys(store, work, AWS_ENDPOINT_URL_STS=sts, AWS_WEB_IDENTITY_TOKEN_FILE=token)
            assert_error(listing(env, code=None), "AWS_ROLE_ARN")
            env["AWS_ROLE_ARN"] = ROLE
            assert_error(listing({**env, "AWS_WEB_IDENTITY_TOKEN_FILE": token + "-absent"}, code=None), "token-absent")
            assert_error(listing(env, code=None), "ExpiredTokenException")
            save(source, STORE, env=env)
        assert calls[0]["WebIdentityToken"] == "first+" and calls[0]["Authorization"] is None
        assert len({call["WebIdentityToken"] for call in calls}) == len(calls) > 4


def test_an_archiver_reads_rejected_credentials_again(work, bucket, source):
    valid = []

    def rotate(token):
        lines = "aws_access_key_id = {AccessKeyId}\naws_secret_access_key = {SecretAccessKey}\n".format(**keys(bucket))
        write(f"{work}/.aws/credentials", f"[default]\n{lines}aws_session_token = {token}\n")
        valid[:] = [token]

    def check(request):
        return None if request.headers["x-amz-security-token"] in valid else (403, "InvalidAccessKeyId")

    rotate("first")
    archive = Archive(work, source, STORE, bucket.env)
    with with_sessions(bucket, check) as store, archive.start(env=without_keys(store, work)):
        archive.put("before")
        rotate("second")
        archive.put("after")


def test_container_credentials_expire_during_an_upload(work, bucket, source):
    def expire(request):
        return (400, "ExpiredToken") if "partNumber=2" in request.path and request.headers["x-amz-security-token"] == "1" else None

    with issuer(bucket) as (agent, calls), with_sessions(bucket, expire) as store:
        token = secrets.token_hex()
        env = without_keys(store, work, AWS_CONTAINER_CREDENTIALS_FULL_URI=agent + "/v1/credentials")
        assert_error(listing({**env, "AWS_CONTAINER_AUTHORIZATION_TOKEN": "a\r\nInjected: b"}, code=None), "line break")
        save(
            source,
            STORE,
            env={**env, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": write(f"{work}/token", token), "http_proxy": env["AWS_ENDPOINT_URL"]},
        )
        assert calls == [{"Authorization": token}] * 2


@pytest.mark.parametrize(
    ("flags", "expected"),
    [(["--s3-sse", "AES256"], ("AES256", None)), (["--s3-sse-kms-key-id", "alias/a"], ("aws:kms", "alias/a"))],
    ids=["AES256", "KMS"],
)
def test_every_upload_has_a_checksum_and_the_encryption_headers(bucket, source, flags, expected):
    requests = []
    with bucket.proxy(requests.append) as env:
        assert "did not confirm" in save(source, STORE, *flags, env=env).stderr  # versitygw does not encrypt
    assert sum(r.command == "PUT" for r in requests) >= 3
    for r in requests:
        creates = r.path.endswith(("?uploads=", ".json")) and r.command != "GET"
        assert (r.headers[SSE], r.headers[SSE + "-aws-kms-key-id"]) == (expected if creates else (None, None)), r.path
        assert r.command != "PUT" or r.headers["Content-MD5"], r.path


def test_a_bucket_with_object_lock(bucket, source):
    run(
        "curl",
        "-fsS",
        "-X",
        "PUT",
        "--aws-sigv4",
        "aws:amz:us-east-1:s3",
        "--user",
        ":".join(keys(bucket).values()),
        "-H",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        "-H",
        "x-amz-bucket-object-lock-enabled: true",
        bucket.url + "/locked",
    )
    save(source, "s3://locked/a", env=bucket.env)
    snapshot("verify", "s3://locked/a", env=bucket.env)


def test_invalid_options_store_nothing(work, bucket, source):
    for flags, text in {
        "--s3-sse=": "is empty",
        "--s3-sse-kms-key-id=": "is empty",
        "--s3-sse=aes": "AES256",
        "--s3-sse=AES256 --s3-sse-kms-key-id=k": "aws:kms",
        "--s3-addressing-style=host": "virtual",
    }.items():
        assert_error(save(source, STORE, *flags.split(), env=bucket.env, code=None), text)
    assert_error(save(source, work, "--s3-sse=AES256", code=None), "local path")
    assert not bucket.files()


def test_the_bucket_in_the_host_name(work, source):
    refusals = []

    def host_only(request):
        if request.headers["Host"].startswith("backups."):
            return None
        refusals.append(request.path)
        return 403, "SecondLevelDomainForbidden"

    bucket = Bucket(work, "--virtual-domain", "localhost")
    with bucket.proxy(host_only) as env:
        env["AWS_ENDPOINT_URL"] = env["AWS_ENDPOINT_URL"].replace("127.0.0.1", "localhost")  # curl resolves *.localhost itself
        save(source, STORE, "--s3-addressing-style=virtual", env=env)
        assert len(bucket.files()) == 2 and not refusals
        snapshot("verify", STORE, env=env)
        assert len(refusals) == 1
        assert_error(listing(env, "--s3-addressing-style=path", code=None), "--s3-addressing-style virtual")


def test_not_implemented_with_status_400_and_an_error_with_status_200(bucket, source):
    errors = [(200, "InternalError"), (200, "SlowDown")]

    def respond(request):
        if "If-None-Match" in request.headers:
            return 400, "NotImplemented"
        return errors.pop() if errors and request.command == "POST" and "uploadId=" in request.path else None

    with bucket.proxy(respond) as env:
        save(source, STORE, env=env)
        assert not errors and len(bucket.files()) == 2
