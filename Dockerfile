# SPDX-License-Identifier: Apache-2.0
# The program `hardtack` in a small image, from its Debian package.  `start` needs
# /etc/hardtack/hardtack.conf, and the cookie that this names; see docs/containers.md.
# `--target python` builds an image that also has Python and the package `hardtack`,
# and `--target dev` one that compiles plugins.
FROM debian:bookworm-slim AS build
RUN apt-get update && apt-get install -y --no-install-recommends build-essential
COPY . /src
WORKDIR /src
RUN apt-get build-dep -y --no-install-recommends ./ && make deb

FROM debian:bookworm-slim AS node
COPY --from=build /src/build/deb/hardtack_*.deb /tmp/
# The user has a number that files of the host can belong to.  The small package is
# instead of systemd, which is not needed here.  The modes of the two folders let
# `docker run --user` choose another user, who then has the group 0.
RUN groupadd --system --gid 4697 hardtack && \
    useradd --system --uid 4697 --gid 4697 --home-dir /var/lib/hardtack hardtack && \
    apt-get update && \
    apt-get install -y --no-install-recommends systemd-standalone-sysusers ca-certificates libpq5 && \
    apt-get install -y --no-install-recommends /tmp/hardtack_*.deb && \
    install -d -m 1777 /run/hardtack && \
    install -d -o hardtack -g 0 -m 770 /var/lib/hardtack && \
    rm -rf /tmp/*.deb /var/lib/apt/lists/*
# Kubernetes can check runAsNonRoot only if the user is given as a number.
USER 4697:4697
VOLUME /var/lib/hardtack
EXPOSE 4697 8080
ENTRYPOINT ["hardtack"]
CMD ["start", "--config", "/etc/hardtack/hardtack.conf", "--socket", "/run/hardtack/hardtack.sock"]

FROM build AS dev
RUN apt-get install -y --no-install-recommends ./build/deb/libhardtack*.deb
WORKDIR /plugin

FROM build AS build-python
RUN apt-get install -y --no-install-recommends ca-certificates python3-dev python3-venv && \
    python3 -m venv /opt/venv && /opt/venv/bin/pip install --no-cache-dir .

FROM node AS python
USER root
RUN apt-get update && apt-get install -y --no-install-recommends python3 && rm -rf /var/lib/apt/lists/*
COPY --from=build-python /opt/venv /opt/venv
ENV PATH=/opt/venv/bin:$PATH PYTHONUNBUFFERED=1
USER 4697:4697

# The last stage is the image that is built without --target.
FROM node
