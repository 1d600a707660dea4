FROM rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --profile dist --locked --bin stockraft && strip target/dist/stockraft

FROM debian:bookworm-slim
# Schedules with a time zone need its rules.
COPY --from=build /usr/share/zoneinfo /usr/share/zoneinfo
COPY --from=build /source/target/dist/stockraft /usr/bin/stockraft
RUN groupadd --gid 8080 stockraft && useradd --no-log-init --uid 8080 --gid 8080 --home-dir /var/lib/stockraft stockraft \
    && install -d -m 700 -o stockraft -g stockraft /etc/stockraft /var/lib/stockraft
USER 8080:8080
WORKDIR /var/lib/stockraft
VOLUME /var/lib/stockraft
EXPOSE 8080 8081 8082
ENTRYPOINT ["stockraft"]
CMD ["serve", "--config", "/etc/stockraft/node.toml"]
