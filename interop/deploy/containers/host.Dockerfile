# A plain machine, with what docs/guides/run/machines.md requires and nothing of tsq.

FROM node:26-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends systemd systemd-sysv openssh-server openssh-client openssl libatomic1 \
 && rm -rf /var/lib/apt/lists/* \
 && systemctl mask systemd-sysctl systemd-binfmt systemd-modules-load proc-sys-fs-binfmt_misc.automount getty.target \
 && : >/etc/machine-id
# Every container of this image can log in to the others.
RUN ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519 \
 && cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys \
 && echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config
COPY nats-server /usr/local/bin/
# The containers have no route to the registry, so npm's cache gets tsq's dependencies.
COPY package.json /tmp/dependencies/
RUN npm install --prefix=/tmp/dependencies --cache=/root/.npm \
 && rm -r /tmp/dependencies \
 && printf '%s\n' offline=true "registry=$(npm config get registry)" >>/opt/node/lib/node_modules/npm/npmrc
ENTRYPOINT []
CMD ["/sbin/init"]
