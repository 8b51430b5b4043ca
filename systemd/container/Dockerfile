# SPDX-License-Identifier: Apache-2.0
# Builds an image with holdfastd and holdfast on Debian slim:
#
#   docker build -f systemd/container/Dockerfile -t holdfast:2.0.0 \
#     --build-arg BUILD_VERSION="$(systemd/version)" --build-arg BUILD_COMMIT="$(git rev-parse HEAD)" .
#
# To skip the compilation, add --build-context binaries=DIRECTORY. The directory must contain only holdfastd and
# holdfast, built for Debian 12.
FROM swift:6.3-bookworm AS build
COPY . /src
WORKDIR /src
# The build context has no .git to take the commit from.
ARG BUILD_COMMIT
RUN systemd/build && install -D --strip -t .build/image .build/release/holdfastd .build/release/holdfast

FROM scratch AS binaries
COPY --from=build /src/.build/image/ /

FROM debian:bookworm-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libssl3 libstdc++6 libsystemd0 libyaml-0-2 zlib1g \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 2001 holdfast-clients \
    && useradd --uid 2000 --gid 2001 --no-create-home --shell /usr/sbin/nologin holdfastd \
    && install -d -o 2000 -g 2001 -m 2750 /run/holdfast && install -d -o 2000 -g 2001 -m 0750 /var/lib/holdfast
COPY --from=binaries / /usr/bin/
COPY systemd/debian/copyright /usr/share/doc/holdfast/copyright
ARG BUILD_VERSION=unknown
ARG BUILD_COMMIT=unknown
LABEL org.opencontainers.image.version=$BUILD_VERSION org.opencontainers.image.revision=$BUILD_COMMIT
# systemd normally sets this. Without it, pending revocations and failover reports are lost on restart.
ENV STATE_DIRECTORY=/var/lib/holdfast
USER 2000:2001
VOLUME /run/holdfast
HEALTHCHECK --interval=10s --timeout=5s CMD ["holdfast", "ping", "--live"]
ENTRYPOINT ["holdfastd"]
