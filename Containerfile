# The image of `make image`, built by a container engine on any system:
#   podman build --platform linux/arm64 -t quorate/quorate:0.3.0 .
#   docker build --platform linux/arm64 -t quorate/quorate:0.3.0 -f Containerfile .
# The first stage runs on the target platform, because it takes Node, koffi and the Debian packages of that architecture.
ARG BUILDER=node:26-bookworm-slim
ARG GO=golang:1.27-bookworm
FROM ${GO} AS go
FROM ${BUILDER} AS build
# Builds restic. The certificates are for the module proxy.
COPY --from=go /usr/local/go /usr/local/go
COPY --from=go /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
WORKDIR /src
COPY package.json package-lock.json .npmrc ./
RUN npm ci
COPY . .
RUN apt-get update && node_modules/.bin/node hack/image/command.ts --root /rootfs

FROM scratch
COPY --from=build /rootfs /
LABEL org.opencontainers.image.title="quorate"
LABEL org.opencontainers.image.description="High-availability clusters of Linux hosts with local disks, run from Kubernetes objects"
LABEL org.opencontainers.image.version="0.3.0"
LABEL org.opencontainers.image.licenses="Apache-2.0"
ENV PATH=/opt/quorate/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV NODE_ENV=production
USER 65532:65532
WORKDIR /
ENTRYPOINT ["/opt/quorate/bin/quorate"]
