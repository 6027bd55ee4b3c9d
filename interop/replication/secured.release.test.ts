// NATS as companies run it: logins, mutual TLS, account limits, leaf nodes and maintenance.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { suite, test, type TestContext } from 'node:test'

import { nkeys } from '@nats-io/transport-node'
import { Consumer } from '@tsq/client'
import { createLogger, silentLogger } from '@tsq/daemon'
import { backUp, Nsqd, type NsqdOptions, restoreBackup } from '@tsq/nsqd'
import { connectNats, type NatsOptions } from '@tsq/cluster/nats'
import { makeCertificates, NatsCluster, TempFolder, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { startSingleServer } from './single-server.ts'

const WAIT = { timeoutMs: 120_000, everyMs: 100 }
const MIB = 1024 * 1024
const certificates = makeCertificates()
const mutualTls = (more = ''): string =>
  `tls { cert_file: "${certificates.cert}", key_file: "${certificates.key}", ca_file: "${certificates.ca}", verify: true, timeout: 30 ${more} }`

interface Node extends AsyncDisposable {
  readonly nsqd: Nsqd
  readonly log: readonly string[]
  /** The status and the body. */
  request(path: string, body?: string): Promise<string>
}

async function startNode(options: Partial<NsqdOptions>): Promise<Node> {
  const folder = new TempFolder('secured')
  const log: string[] = []
  const logger = createLogger({ destination: { write: (line) => void log.push(line) } })
  const local = {
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
    broadcastAddress: '127.0.0.1',
  }
  const nsqd = await Nsqd.start(
    {
      ...local,
      dataPath: folder.path,
      quorumTimeoutMs: 10_000,
      replicateAssumeSynced: true,
      ...options,
    },
    logger,
  )
  return {
    nsqd,
    log,
    async request(path, body) {
      const response = await fetch(
        `http://${nsqd.httpAddress}${path}`,
        body === undefined ? {} : { method: 'POST', body },
      )
      return `${response.status} ${await response.text()}`
    },
    async [Symbol.asyncDispose]() {
      await nsqd.close()
      folder[Symbol.dispose]()
    },
  }
}

async function startReady(options: Partial<NsqdOptions>): Promise<Node> {
  const node = await startNode(options)
  await until('it is ready', async () => (await node.request('/ready')) === '200 OK', WAIT)
  return node
}

function secretFile(t: TestContext, content: string | Uint8Array): string {
  const folder = new TempFolder('secret')
  t.after(() => folder[Symbol.dispose]())
  writeFileSync(folder.at('secret'), content)
  return folder.at('secret')
}

/** Returns `connected`, or the reason for the first failure. On a busy machine, timeouts come before either. */
async function tryToConnect(
  server: string,
  options: Partial<NatsOptions> = {},
  isSilent = false,
): Promise<string> {
  const failed = new AbortController()
  const base = {
    servers: [server],
    credentials: '',
    tls: {},
    monitor: [],
    name: 'test',
    logger: silentLogger(),
  }
  const onFailure = (reason: string): void => {
    if (isSilent || !/timeout|no answer/.test(reason)) failed.abort(reason)
  }
  try {
    await (await connectNats({ ...base, signal: failed.signal, onFailure, ...options })).close()
    return 'connected'
  } catch (error) {
    return String(failed.signal.reason ?? error)
  }
}

suite('secured NATS', () => {
  test("tokens and mutual TLS work, and a failure has NATS's reason", async (t) => {
    const program = await prepareOrSkip(t, buildNatsServer)
    if (program === undefined) return
    const common =
      'jetstream { store_dir: $STORE }\nauthorization { token: "t0k/en", timeout: 30 }\n'
    await using server = await startSingleServer(program, common + mutualTls())
    await using first = await startSingleServer(
      program,
      common + mutualTls(', handshake_first: true'),
    )
    const ca = readFileSync(certificates.ca)
    const tls = {
      ca,
      cert: readFileSync(certificates.clientCert),
      key: readFileSync(certificates.clientKey),
    }
    const tokenFile = secretFile(t, 't0k/en\n')
    const { address } = server
    assert.equal(await tryToConnect(address, { tls, tokenFile }), 'connected')
    assert.equal(await tryToConnect(`tls://t0k%2Fen@${address}`, { tls }), 'connected')
    assert.match(await tryToConnect(`tls://wrong@${address}`, { tls }), /Authorization Violation/)
    assert.match(
      await tryToConnect(address, { tls: { ca }, tokenFile }),
      /requires a valid client certificate/,
    )
    assert.match(await tryToConnect(address, { tokenFile }), /unable to|self.signed/)
    assert.equal(
      await tryToConnect(first.address, { tls, tokenFile, isTlsFirst: true }),
      'connected',
    )
    assert.match(
      await tryToConnect(first.address, { tls, tokenFile }, true),
      /set --replicate-tls-first/,
    )
    assert.match(
      await tryToConnect(first.address, { tls: { ca }, isTlsFirst: true }),
      /certificate required/,
    )
  })

  test('accounts behind mutual TLS with handshake_first', { concurrency: true }, async (t) => {
    const program = await prepareOrSkip(t, buildNatsServer)
    if (program === undefined) return
    const nkey = nkeys.createUser()
    const config = `${mutualTls(', handshake_first: true')}
accounts {
  SMALL { jetstream: enabled, limits { max_payload: 128KB }, users [{ user: small, password: "p@ss,word" }] }
  BOUNDED { jetstream { max_bytes_required: true }, users [{ nkey: ${nkey.getPublicKey()} }] }
}`
    await using nats = await NatsCluster.start(program, {
      config,
      login: {
        user: 'small',
        pass: 'p@ss,word',
        tls: {
          caFile: certificates.ca,
          certFile: certificates.clientCert,
          keyFile: certificates.clientKey,
          handshakeFirst: true,
        },
      },
    })
    const secured = {
      replicateTo: nats.urls.join(),
      replicateTlsFirst: true,
      replicateTlsRootCaFile: certificates.ca,
      replicateTlsCert: certificates.clientCert,
      replicateTlsKey: certificates.clientKey,
    }
    const login = (password: string) => ({
      ...secured,
      replicateUser: 'small',
      replicatePasswordFile: secretFile(t, password),
    })

    const payloadLimit = async (): Promise<void> => {
      await using node = await startReady({ ...login('p@ss,word'), nodeId: 1 })
      for (const bytes of [200_000, 1, MIB, 1]) {
        assert.equal(await node.request('/pub?topic=orders', 'x'.repeat(bytes)), '200 OK')
      }
    }

    const wrongPassword = async (): Promise<void> => {
      const options = { ...login('wrong'), nodeId: 2 }
      await using node = await startNode(options)
      assert.equal(await node.request('/ready'), '503 NOK - replication: connecting')
      assert.deepEqual(
        [await node.request('/ping'), await node.request('/live')],
        ['200 OK', '200 OK'],
      )
      const reason = /state: connecting \(.*Authorization Violation/
      const showsReason = async (): Promise<boolean> => reason.test(await node.request('/stats'))
      await until('the statistics name the reason', showsReason, WAIT)
      assert.match(await node.request('/pub?topic=orders', 'x'), /^503 .*Authorization Violation/)
      writeFileSync(options.replicatePasswordFile, 'p@ss,word')
      await until(
        'the new password is used',
        async () => (await node.request('/ready')) === '200 OK',
        WAIT,
      )
    }

    const requiredLimit = async (): Promise<void> => {
      using folder = new TempFolder('bounded')
      const options = {
        ...secured,
        dataPath: folder.path,
        replicateNkeyFile: secretFile(t, nkey.getSeed()),
      }
      await assert.rejects(
        startNode(options),
        /requires a stream config to have max bytes set: set --replicate-max-bytes/,
      )
      const body = 'x'.repeat(MIB / 2)
      const fill = async (node: Node): Promise<number> => {
        for (let count = 0; ; count++) {
          const response = await node.request('/pub?topic=orders', body)
          if (response === '200 OK') continue
          assert.match(response, /^503 .*near its max_bytes/)
          return count
        }
      }
      {
        await using small = await startReady({ ...options, replicateMaxBytes: 16 * MIB })
        assert.ok([23, 24, 25].includes(await fill(small)))
        // The limit is that of one shard, and no other node could take the publishes.
        assert.equal(await small.request('/ready'), '200 OK')
      }
      await using node = await startReady({ ...options, replicateMaxBytes: 24 * MIB })
      const wanted = `"max_bytes":${24 * MIB}`
      const isRaised = async (): Promise<boolean> =>
        JSON.stringify(await nats.servers[0]!.get('/jsz?streams=true&config=true')).includes(wanted)
      await until('the limit is raised', isRaised, WAIT)
      await until('it is full again', async () => (await fill(node)) > 0, WAIT)
      await using consumer = new Consumer({
        nsqd: node.nsqd.tcpAddress,
        topic: 'orders',
        channel: 'c',
      })
      consumer.run(() => undefined)
      await until(
        'publishes resume',
        async () => (await node.request('/pub?topic=orders', body)) === '200 OK',
        WAIT,
      )
    }

    await Promise.all([
      t.test("messages above the account's payload limit are split", payloadLimit),
      t.test(
        'a wrong password is reported everywhere, and can be corrected without a restart',
        wrongPassword,
      ),
      t.test(
        'a required max_bytes is set, can be raised, and never blocks for good',
        requiredLimit,
      ),
    ])
  })

  test('a cluster with a domain', async (t) => {
    const program = await prepareOrSkip(t, buildNatsServer)
    if (program === undefined) return
    await using nats = await NatsCluster.start(program, {
      domain: 'hub',
      config: 'leafnodes { listen: "127.0.0.1:-1" }',
    })

    await t.test('is reached through a leaf node without JetStream', async () => {
      const { leaf: hub } = (await nats.servers[0]!.get('/varz')) as { leaf: { port: number } }
      await using leaf = await startSingleServer(
        program,
        `leafnodes { remotes [{ url: "nats://127.0.0.1:${hub.port}" }] }`,
      )
      assert.match(await tryToConnect(leaf.address), /set --replicate-domain/)
      const options = {
        servers: [leaf.address],
        credentials: '',
        tls: {},
        monitor: [],
        name: 'test',
        logger: silentLogger(),
      }
      await using wrong = await connectNats({ ...options, domain: 'typo' })
      await assert.rejects(wrong.replicaStreams.list(), /check --replicate-domain/)
      await using node = await startReady({
        replicateTo: `nats://${leaf.address}`,
        replicateDomain: 'hub',
        clusterName: 'leaf',
      })
      assert.equal(await node.request('/pub?topic=orders', 'through the leaf'), '200 OK')
      await using consumer = new Consumer({
        nsqd: node.nsqd.tcpAddress,
        topic: 'orders',
        channel: 'c',
      })
      const texts: string[] = []
      consumer.run((message) => void texts.push(message.text()))
      await until('the message is delivered', () => texts.includes('through the leaf'), WAIT)
      assert.equal(node.nsqd.replication!.coordinator!.shards.led.size, 1)
    })

    const replicated = { replicateTo: nats.urls.join(), nodeId: 7 }
    await using node = await startReady(replicated)

    await t.test("is not disturbed by a running node's restored backup", async () => {
      assert.equal(await node.request('/pub?topic=orders', 'before'), '200 OK')
      const terms = () => node.nsqd.replication!.coordinator!.shards.servedTerms
      const before = terms()
      using folder = new TempFolder('restored')
      await backUp(
        node.nsqd.options.dataPath,
        async (chunks) => void (await restoreBackup(chunks, folder.path)),
      )
      await using copy = await startReady({ ...replicated, nodeId: 8, dataPath: folder.path })
      assert.equal(await copy.request('/pub?topic=orders', 'after'), '200 OK')
      assert.deepEqual(terms(), before)
      assert.equal(node.nsqd.broker.find('orders')?.stats().depth, 2)
    })

    await t.test('is left by way of another server in lame duck mode', async () => {
      // A spare connection subscribes to nothing but the beacons.
      const isUsed = async (server: (typeof nats.servers)[number]): Promise<boolean> => {
        const { connections } = (await server.get('/connz')) as {
          connections: { subscriptions: number }[]
        }
        return connections.some(({ subscriptions }) => subscriptions > 1)
      }
      const server = nats.servers[(await Promise.all(nats.servers.map(isUsed))).indexOf(true)]!
      server.enterLameDuckMode()
      await until(
        'nsqd reacts',
        () => node.log.some((line) => line.includes(`${server.url} is in lame duck mode`)),
        WAIT,
      )
      await until(
        'it has moved',
        () => node.log.some((line) => line.includes('REPLICATION: connected to')),
        WAIT,
      )
      assert.equal(await node.request('/pub?topic=orders', 'moved'), '200 OK')
    })
  })
})
