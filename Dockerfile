# syntax=docker/dockerfile:1
# Four images, for amd64 or arm64:
#   docker build --target server   -t fairlead .
#   docker build --target operator -t fairlead-operator .
#   docker build --target etcd     -t etcd:TAG .          in the shape of etcd's image; docs/migrate.md explains the tag
#   docker build --target bitnami  -t fairlead-bitnami .  for Bitnami's chart
# Add --build-arg FAIRLEAD_COMMIT=$(git rev-parse --short=12 HEAD) to set the commit that --version prints.
# packaging/image/rootfs.py selects their files. The first two run as user 65532. All work with a read-only root file system.

ARG DEBIAN_SUITE=bookworm
FROM debian:${DEBIAN_SUITE}-slim AS build
COPY dev /src/dev
COPY tools/dev/common.sh tools/dev/requirements.sh tools/dev/setup.sh tools/dev/toolchain.sh /src/tools/dev/
RUN /src/dev setup --build
COPY . /src
WORKDIR /src
ARG FAIRLEAD_COMMIT
RUN CI=true ./dev build fairlead fairleadctl && python3 packaging/image/rootfs.py server build/bin /rootfs/server

FROM scratch AS server
COPY --from=build /rootfs/server /
ENV PATH=/usr/local/bin \
    ETCD_DATA_DIR=/var/lib/fairlead/data \
    ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 \
    ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 \
    ETCD_ADVERTISE_CLIENT_URLS=http://localhost:2379
USER 65532:65532
WORKDIR /var/lib/fairlead
VOLUME /var/lib/fairlead
EXPOSE 2379 2380
ENTRYPOINT ["fairlead"]

FROM build AS build-drop-in
RUN for kind in etcd bitnami; do python3 packaging/image/rootfs.py $kind build/bin /rootfs/$kind || exit; done

FROM scratch AS etcd
COPY --from=build-drop-in /rootfs/etcd /
ENV PATH=/usr/local/bin
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]

FROM scratch AS bitnami
COPY --from=build-drop-in /rootfs/bitnami /
ENV PATH=/usr/local/bin:/usr/bin
USER 1001
WORKDIR /opt/bitnami/etcd
EXPOSE 2379 2380
ENTRYPOINT ["/opt/bitnami/scripts/etcd/entrypoint.sh"]
CMD ["/opt/bitnami/scripts/etcd/run.sh"]

FROM build AS build-operator
ARG FAIRLEAD_COMMIT
RUN CI=true ./dev build fairlead-operator && python3 packaging/image/rootfs.py operator build/bin /rootfs/operator

FROM scratch AS operator
COPY --from=build-operator /rootfs/operator /
ENV PATH=/usr/local/bin
USER 65532:65532
WORKDIR /
ENTRYPOINT ["fairlead-operator"]
