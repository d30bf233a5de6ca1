"""The row docker-run. Like the shell blocks of the docs, it uses Podman as `docker` in a private network."""

from podman import docker_shell

LINES = r"""
set -xo pipefail
docker load -i build/images/fairlead.tar
docker run -d -p 2379:2379 -p 2380:2380 --name etcd localhost/fairlead:dev
docker exec etcd etcdctl --dial-timeout=2m --command-timeout=2m endpoint health
docker exec etcd etcdctl member list | grep -E '^[0-9a-f]+, started, default, '

# The member is reachable at the container's address and at the published ports.
address=$(docker inspect -f '{{.NetworkSettings.IPAddress}}' etcd)
for url in "$address:2379" 127.0.0.1:2379 127.0.0.1:2380; do
  curl -fsS --noproxy '*' --max-time 60 "http://$url/version" | grep etcdserver
done

grep -P '^Uid:(\t65532){4}$' "/proc/$(docker inspect -f '{{.State.Pid}}' etcd)/status"

docker exec etcd etcdctl put foo bar
docker stop -t 120 etcd
[ "$(docker inspect -f '{{.State.ExitCode}}' etcd)" = 0 ]

# Unlike Docker, Podman mounts a writable /tmp by default.
docker run -d --read-only --read-only-tmpfs=false --volumes-from etcd --name read-only localhost/fairlead:dev
[ "$(docker exec read-only etcdctl --dial-timeout=2m --command-timeout=2m get foo --print-value-only)" = bar ]
docker exec read-only etcdctl put foo baz
docker stop -t 120 read-only
[ "$(docker inspect -f '{{.State.ExitCode}}' read-only)" = 0 ]
"""


def test_docker_run(work):
    with docker_shell(work) as shell:
        shell.run(LINES, seconds=1200)
