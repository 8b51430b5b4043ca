# SPDX-License-Identifier: Apache-2.0
# The test's replacements for images from a registry. The build context is Tests/Integration.
FROM debian:bookworm-slim AS swift
RUN apt-get update && apt-get install -y --no-install-recommends \
    binutils ca-certificates g++ git libc6-dev libcurl4 libedit2 libncurses6 libsqlite3-0 libxml2 libz3-4 tzdata
ENV PATH=/opt/swift/usr/bin:/usr/sbin:/usr/bin:/sbin:/bin

FROM debian:bookworm-slim AS app
RUN apt-get update && apt-get install -y --no-install-recommends python3-minimal
COPY Containers/app.py Drivers/resp.py /app/
USER 1000:1000
CMD ["python3", "-u", "/app/app.py", "load"]
