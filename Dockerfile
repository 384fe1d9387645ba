# Builds the container image on a machine without Debian: docker build --pull --tag gracchus:0.1.0 .
# The tag of Go's image follows its newest patch. Without --pull, Docker takes the one that it has.
FROM golang:1.26-bookworm AS build
WORKDIR /src
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags "-s -w" -o /gracchus . && \
    scripts/lib/image-files "$(dpkg --print-architecture)" /gracchus /image

# The rest is scripts/packaging/image/Containerfile, with the files from above. TestDockerfile compares them.
FROM scratch
COPY --from=build /image/system/ /
COPY --from=build --chown=1000:0 /image/user/etc/kafka /etc/kafka
COPY --from=build --chown=1000:0 /image/user/etc/confluent /etc/confluent
COPY --from=build --chown=1000:0 /image/user/home/appuser /home/appuser
COPY --from=build --chown=1000:0 /image/user/var/lib/kafka /var/lib/kafka
COPY --from=build --chown=1000:0 /image/user/var/lib/zookeeper /var/lib/zookeeper
COPY --from=build --chown=1000:0 /image/user/bitnami /bitnami
COPY --from=build --chown=1000:0 /image/user/opt/bitnami /opt/bitnami
COPY --from=build --chown=1000:0 /image/user/opt/kafka /opt/kafka
COPY --from=build --chown=1000:0 /image/user/kafka /kafka
COPY --from=build --chown=1000:0 /image/user/tmp/kafka-logs /tmp/kafka-logs
COPY --from=build --chown=1000:0 /image/user/tmp/kraft-combined-logs /tmp/kraft-combined-logs
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin HOME=/home/appuser LANG=C.UTF-8
USER 1000
WORKDIR /home/appuser
EXPOSE 9092
VOLUME ["/var/lib/kafka/data", "/etc/kafka/secrets", "/mnt/shared/config"]
CMD ["/etc/kafka/docker/run"]
