// Builds container images without a registry, and keeps them in the cache as archives in Docker's format.
//
// tsq's image comes from the real Dockerfile. The images of Node, NATS and Prometheus are stand-ins: the real programs,
// under the official images' names, with their users, paths and entry points.
//
//   node interop/dist/deploy/images.js [node | nats | prometheus | host | <checkout>]...

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'

import { buildNatsServer, makeOnce } from '../build.ts'
import { interopFolder, repositoryFolder } from '../folders.ts'
import { imagesFolder, podman, requireTools, script } from './podman.ts'

export interface Image {
  /** With registry and tag, as the archive records it. */
  readonly name: string
  /** For `podman load` or `ctr images import`. */
  readonly archive: string
}

const PATH = 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** What can change tsq's image. The build also compiles the tests, but nothing of them ends up in it. */
const IMAGE_SOURCES = [
  'Dockerfile',
  '.dockerignore',
  'package*.json',
  'tsconfig*.json',
  'companions',
  'contrib',
  'packages',
  'scripts',
  ':!:companions/*/test/*',
  ':!:packages/*/test/*',
  ':!:*.test.ts',
]

function hash(...parts: readonly (string | Buffer)[]): string {
  const sum = createHash('sha256')
  for (const part of parts) sum.update(part).update('\0')
  return sum.digest('hex').slice(0, 12)
}

/** Returns the archive for `key`. If there is none, `build` has to put the image into the store, under `name`. */
async function cached(
  name: string,
  key: string,
  build: (work: string) => Promise<unknown>,
): Promise<Image> {
  requireTools('podman', 'flock', 'unshare')
  const file = `${/([^/:]+):[^:]+$/.exec(name)![1]}-${key}.tar`
  const archive = await makeOnce(join(imagesFolder, file), async (output) => {
    await build(dirname(output))
    await podman('save', '--quiet', '--format=docker-archive', `--output=${output}`, name)
  })
  return { name, archive }
}

/** An image of the files that `recipe` puts into the folder $1. It gets `inputs` as $2 and so on. */
function standIn(
  name: string,
  settings: readonly string[],
  recipe: string,
  ...inputs: readonly string[]
): Promise<Image> {
  return cached(name, hash(name, ...settings, recipe, ...inputs), async (work) => {
    const [root, files] = [join(work, 'root'), join(work, 'root.tar')]
    mkdirSync(root, { mode: 0o755 })
    await script(`cd "$1"\n${recipe}\ntar --numeric-owner -cf ../root.tar .`, root, ...inputs)
    const changes = [PATH, ...settings].map((line) => `--change=${line}`)
    await podman('import', '--quiet', ...changes, files, name)
  })
}

/** A minimal Debian 12, as a tar file. */
function debian(): Promise<string> {
  requireTools('debootstrap')
  const recipe = `
    debootstrap --variant=minbase bookworm "$1.root"
    cd "$1.root"
    rm -rf var/cache/apt/archives/*.deb var/lib/apt/lists/* usr/share/{doc,info,locale,man}/*
    tar --numeric-owner -cf "$1" .`
  return makeOnce(join(imagesFolder, 'debian-12.tar'), async (output) => {
    await script(recipe, output)
  })
}

/**
 * Debian with conda-forge's build of the Node that the Dockerfile in `context` names. As in the
 * official image, arguments that are no command go to Node.
 */
async function nodeImage(context: string = repositoryFolder): Promise<Image> {
  const major = nodeMajorOf(context)
  requireTools('micromamba')
  const recipe = `
    tar -xf "$2"
    micromamba create -y -q -p "$1/opt/node" --relocate-prefix /opt/node --always-copy -c conda-forge nodejs=${major}
    rm -rf opt/node/{conda-meta,include,share} opt/node/lib/*.a
    ln -s /opt/node/bin/{node,npm,npx} usr/local/bin
    echo prefix=/usr/local >opt/node/lib/node_modules/npm/npmrc
    chroot . useradd --uid 1000 --user-group --create-home node
    printf '%s\\n' '#!/bin/sh' 'command -v -- "$1" >/dev/null || exec node "$@"' 'exec "$@"' |
      install /dev/stdin usr/local/bin/docker-entrypoint.sh`
  const settings = ['ENTRYPOINT ["docker-entrypoint.sh"]', 'CMD ["node"]']
  return standIn(`docker.io/library/node:${major}-slim`, settings, recipe, await debian())
}

function nodeMajorOf(context: string): string {
  const file = join(context, 'Dockerfile')
  const major = /^FROM node:(\d+)-slim/m.exec(readFileSync(file, 'utf8'))?.[1]
  if (major === undefined) throw new Error(`${file} does not start from node:<major>-slim`)
  return major
}

/** nats-server and BusyBox, which is also what gives Alpine its shell and wget. */
export async function natsImage(): Promise<Image> {
  requireTools('apt-get')
  const recipe = `
    (cd .. && apt-get download -qq busybox-static && dpkg-deb --extract busybox-static*.deb busybox)
    install -D "$(find ../busybox -type f -path '*/bin/busybox')" bin/busybox
    chroot . /bin/busybox --install -s /bin
    install -D "$2" usr/local/bin/nats-server
    install -d -m 1777 tmp
    install -d etc/nats
    echo root:x:0:0:root:/root:/bin/sh >etc/passwd
    echo root:x:0: >etc/group
    printf '%s\\n' '#!/bin/sh' 'case $1 in -* | "") exec nats-server "$@" ;; esac' 'exec "$@"' |
      install /dev/stdin usr/local/bin/docker-entrypoint.sh`
  const settings = ['ENTRYPOINT ["docker-entrypoint.sh"]', 'CMD ["nats-server"]']
  return standIn('docker.io/library/nats:2.15.4-alpine', settings, recipe, await buildNatsServer())
}

/** Debian's Prometheus, which is older than the name says. */
export async function prometheusImage(): Promise<Image> {
  requireTools('prometheus')
  const recipe = `
    tar -xf "$2"
    install "$(command -v prometheus)" bin/prometheus
    install -d -o 65534 -g 65534 etc/prometheus prometheus`
  const settings = [
    'USER nobody',
    'WORKDIR /prometheus',
    'VOLUME /prometheus',
    'ENTRYPOINT ["/bin/prometheus"]',
    'CMD ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]',
  ]
  return standIn('docker.io/prom/prometheus:v3.17.0', settings, recipe, await debian())
}

/**
 * Builds `context` on the stand-in for Node's image. The build uses the host's network, and npm gets the host's
 * registry and certificate authorities through mounts, so the image contains neither.
 */
async function buildOnNode(name: string, context: string, work: string): Promise<void> {
  await podman('load', '--quiet', `--input=${(await nodeImage(context)).archive}`)
  const downloads = join(imagesFolder, 'npm')
  mkdirSync(downloads, { recursive: true })
  const authorities = process.env['NODE_EXTRA_CA_CERTS']
  const settings = [
    `registry=${execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim()}`,
    'cache=/run/npm',
    ...(authorities === undefined ? [] : ['cafile=/run/authorities.pem']),
  ]
  writeFileSync(join(work, 'npmrc'), settings.join('\n'))
  await podman(
    'build',
    '--format=docker', // the OCI format has no HEALTHCHECK
    '--isolation=chroot', // needs no cgroup
    '--layers',
    '--pull-never',
    `--volume=${join(work, 'npmrc')}:/root/.npmrc:ro`,
    `--volume=${downloads}:/run/npm`,
    ...(authorities === undefined ? [] : [`--volume=${authorities}:/run/authorities.pem:ro`]),
    `--tag=${name}`,
    context,
  )
}

/**
 * Builds the Dockerfile of a checkout, which takes minutes. The tag is a hash of the sources.
 * While you work on a test, TSQ_IMAGE_TAG can name an earlier build to use for this checkout.
 */
export async function tsqImage(checkout: string = repositoryFolder): Promise<Image> {
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', ...IMAGE_SOURCES]
  const sources = execFileSync('git', list, { cwd: checkout, encoding: 'utf8' })
    .split('\0')
    .filter((file) => file !== '' && existsSync(join(checkout, file)))
    .toSorted()
    .flatMap((file) => [file, readFileSync(join(checkout, file))])
  const chosen = checkout === repositoryFolder ? process.env['TSQ_IMAGE_TAG'] : undefined
  const tag = chosen ?? hash(basename((await nodeImage(checkout)).archive), ...sources)
  const name = `localhost/tsq:${tag}`
  return cached(name, tag, (work) => {
    if (chosen !== undefined) throw new Error(`TSQ_IMAGE_TAG: no image ${tag} in ${imagesFolder}`)
    return buildOnNode(name, checkout, work)
  })
}

/** A machine with systemd, SSH, Node and nats-server. */
export async function hostImage(): Promise<Image> {
  const recipe = readFileSync(join(interopFolder, 'deploy/containers/host.Dockerfile'))
  const { dependencies } = JSON.parse(readFileSync(join(repositoryFolder, 'package.json'), 'utf8'))
  const manifest = JSON.stringify({ dependencies })
  const natsServer = await buildNatsServer()
  const key = hash((await nodeImage()).archive, recipe, manifest, natsServer)
  const name = `localhost/host:${key}`
  return cached(name, key, (work) => {
    const context = join(work, 'context')
    mkdirSync(context)
    writeFileSync(join(context, 'Dockerfile'), recipe)
    writeFileSync(join(context, 'package.json'), manifest)
    copyFileSync(natsServer, join(context, 'nats-server'))
    return buildOnNode(name, context, work)
  })
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const standIns = new Map([
    ['node', nodeImage],
    ['nats', natsImage],
    ['prometheus', prometheusImage],
    ['host', hostImage],
  ])
  const words = process.argv.slice(2)
  for (const word of words.length > 0 ? words : [...standIns.keys(), repositoryFolder]) {
    const { name, archive } = await (standIns.get(word)?.() ?? tsqImage(resolve(word)))
    console.log(name, archive)
  }
}
