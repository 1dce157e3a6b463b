# The app of the examples for Compose and Kubernetes, which give `run` its flags. See docs/containers.md.
FROM docker.io/library/node:26-bookworm-slim
COPY --from=proconsul /usr/local/bin/proconsul /usr/local/bin/
COPY server.ts /app/
ENTRYPOINT ["proconsul", "run"]
