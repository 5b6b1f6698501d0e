# From the repository's root: docker build -f deploy/Dockerfile -t nova .
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
ARG VERSION=devel
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -tags server -ldflags "-s -w -X nova/prod/cluster.version=$VERSION" -o /out/bin/nova ./cmd/nova
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH deploy/licenses.sh /out/licenses -tags server ./cmd/nova
RUN mkdir -m 1777 /out/tmp && mkdir /data && cp --parents /etc/ssl/certs/ca-certificates.crt LICENSE /out

FROM scratch
COPY --from=build /out /
# A new volume for nova serve takes its owner from this folder.
COPY --from=build --chown=65532:65532 /data /var/lib/nova
# Without a mount, the data then outlasts the container in an anonymous volume.
VOLUME /var/lib/nova
ENV PATH=/bin
USER 65532:65532
EXPOSE 7070 7080
ENTRYPOINT ["/bin/nova"]
