# An image with the single executable. docs/install.md explains how to run it.
FROM docker.io/library/node:24-bookworm-slim AS build
WORKDIR /src
COPY . .
RUN npm ci --no-audit --no-fund && npm run build:binary

FROM docker.io/library/debian:bookworm-slim
# tini forwards signals, and reaps the processes that script checks leave behind.
RUN apt-get update \
 && apt-get install -y --no-install-recommends tini \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --gid 8500 proconsul \
 && useradd --uid 8500 --gid 8500 --home-dir /var/lib/proconsul --shell /usr/sbin/nologin proconsul \
 && install -d -o proconsul -g proconsul -m 0700 /var/lib/proconsul \
 && install -d /etc/proconsul.d
COPY --from=build /src/build/proconsul /usr/local/bin/proconsul
COPY --from=build /src/build/LICENSES.txt /usr/share/doc/proconsul/LICENSES.txt
USER 8500:8500
WORKDIR /var/lib/proconsul
VOLUME /var/lib/proconsul
EXPOSE 8300 8301 8302 8500 8600 8600/udp
ENTRYPOINT ["tini", "--", "proconsul"]
CMD ["agent", "-config-dir=/etc/proconsul.d", "-data-dir=/var/lib/proconsul"]
