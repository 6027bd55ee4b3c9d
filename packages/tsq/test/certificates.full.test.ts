// Certificate rotation in all three daemons, with files laid out as Kubernetes mounts a secret.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs'
import { get } from 'node:https'
import { test, type TestContext } from 'node:test'

import { Producer } from '@tsq/client'
import { createLogger } from '@tsq/daemon'
import { Nsqadmin } from '@tsq/nsqadmin'
import { Nsqd } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { type Certificates, makeCertificates, TempFolder } from '@tsq/testing'

const ANY_PORT = '127.0.0.1:0'
const DAY_MS = 86_400_000

class Secret {
  readonly folder = new TempFolder('secret')
  readonly lines: string[] = []
  readonly logger = createLogger({ destination: { write: (line) => void this.lines.push(line) } })
  readonly options = { tlsCert: this.folder.at('cert'), tlsKey: this.folder.at('key') }
  readonly #t: TestContext
  #version = 0

  constructor(t: TestContext, first: Certificates) {
    this.#t = t
    t.mock.timers.enable({ apis: ['setInterval'] })
    for (const name of ['cert', 'key', 'ca']) symlinkSync(`..data/${name}`, this.folder.at(name))
    this.swap(first)
  }

  /** Replaces the link to the folder of files, and lets the daemons poll. */
  swap(files: Certificates): void {
    const version = `..${++this.#version}`
    mkdirSync(this.folder.at(version))
    for (const name of ['cert', 'key', 'ca'] as const)
      copyFileSync(files[name], this.folder.at(version, name))
    symlinkSync(version, this.folder.at('..next'))
    renameSync(this.folder.at('..next'), this.folder.at('..data'))
    this.#t.mock.timers.tick(4_000)
  }

  [Symbol.dispose](): void {
    this.folder[Symbol.dispose]()
  }
}

function clientTls({ ca, clientCert, clientKey }: Certificates): {
  ca: Buffer
  cert: Buffer
  key: Buffer
} {
  return { ca: readFileSync(ca), cert: readFileSync(clientCert), key: readFileSync(clientKey) }
}

async function statusOf(url: string, tls: object): Promise<number> {
  const [response] = await once(get(url, { ...tls, agent: false }), 'response')
  return response.resume().statusCode
}

const [first, second] = [makeCertificates(), makeCertificates()]

void test('daemons present the new certificate after a swap, and keep connections open', async (t) => {
  using secret = new Secret(t, first)
  const listening = {
    tcpAddress: ANY_PORT,
    httpAddress: ANY_PORT,
    httpsAddress: ANY_PORT,
    ...secret.options,
  }
  const verifying = { tlsRootCaFile: secret.folder.at('ca'), tlsClientAuthPolicy: 'require-verify' }
  await using nsqd = await Nsqd.start({ ...listening, ...verifying, dataPath: secret.folder.path })
  await using lookupd = await Nsqlookupd.start({ ...listening, ...verifying })
  await using admin = await Nsqadmin.start({
    httpAddress: ANY_PORT,
    nsqdHttpAddresses: [nsqd.httpAddress],
    ...secret.options,
  })
  await using before = new Producer({ nsqd: nsqd.tcpAddress, tls: clientTls(first) })
  await before.publish('orders', 'one')

  secret.swap(second)
  for (const address of [nsqd.httpsAddress, lookupd.httpsAddress, admin.httpAddress]) {
    assert.equal(await statusOf(`https://${address}/ping`, clientTls(second)), 200)
    await assert.rejects(statusOf(`https://${address}/ping`, clientTls(first)), /certificate/)
  }
  const oldClient = { ...clientTls(first), ca: readFileSync(second.ca) }
  assert.equal(await statusOf(`https://${nsqd.httpsAddress}/ping`, oldClient), 403)
  await using after = new Producer({ nsqd: nsqd.tcpAddress, tls: clientTls(second) })
  await after.publish('orders', 'two')
  await before.publish('orders', 'three')

  // Probes have neither TLS nor a certificate.
  for (const address of [nsqd.httpAddress, lookupd.httpAddress]) {
    const statuses = ['ping', 'ready', 'live'].map(
      async (path) => (await fetch(`http://${address}/${path}`)).status,
    )
    assert.deepEqual(await Promise.all(statuses), [403, 200, 200])
  }
})

void test('invalid certificates are logged once and the old ones stay', async (t) => {
  using secret = new Secret(t, first)
  const options = {
    tcpAddress: ANY_PORT,
    httpAddress: ANY_PORT,
    httpsAddress: ANY_PORT,
    ...secret.options,
  }
  await using lookupd = await Nsqlookupd.start(options, secret.logger)
  const url = `https://${lookupd.httpsAddress}/ping`
  const clock = t.mock.method(Date, 'now', () => 0)
  const expired = makeCertificates()
  clock.mock.mockImplementation(() => performance.timeOrigin + 30 * DAY_MS)
  const early = makeCertificates()
  clock.mock.restore()
  const cases = [
    [{ ...second, key: first.key }, /is not the key of/],
    [{ ...second, cert: second.key }, /no PEM certificate found/],
    [expired, /valid only from/],
    [early, /valid only from/],
  ] as const
  for (const [files, reason] of cases) {
    secret.lines.length = 0
    secret.swap(files)
    assert.equal(secret.lines.length, 1)
    assert.match(secret.lines[0]!, /keeping the current certificates/)
    assert.match(secret.lines[0]!, reason)
    assert.equal(await statusOf(url, clientTls(first)), 200)
  }
  secret.swap(second)
  assert.equal(await statusOf(url, clientTls(second)), 200)
})

void test('outgoing connections use reloaded authorities', async (t) => {
  using secret = new Secret(t, first)
  const listening = {
    tcpAddress: ANY_PORT,
    httpAddress: ANY_PORT,
    httpsAddress: ANY_PORT,
    broadcastAddress: '127.0.0.1',
  }
  const tls = { tlsCert: second.cert, tlsKey: second.key, tlsRequired: 'true' } as const
  await using nsqd = await Nsqd.start({ ...listening, ...tls, dataPath: secret.folder.path })
  await using admin = await Nsqadmin.start({
    httpAddress: ANY_PORT,
    nsqdHttpAddresses: [nsqd.httpAddress],
    httpClientTlsRootCaFile: secret.folder.at('ca'),
  })
  const url = `http://${admin.httpAddress}/api/nodes`
  assert.equal((await fetch(url)).status, 502)
  secret.swap(second)
  assert.equal((await fetch(url)).status, 200)
})
