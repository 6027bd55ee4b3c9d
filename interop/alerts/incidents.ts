import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'

import {
  Client,
  makeCertificates,
  type NatsCluster,
  TempFolder,
  TEST_CERT,
  TEST_KEY,
} from '@tsq/testing'

import type { Deployment } from './deployment.ts'

interface Steps {
  /** Absent if the setup and the load cause the incident. */
  stage?(): unknown
  /** @param next what `tsq status` has printed. */
  cure(next: string): unknown
}

export interface Incident {
  readonly name: string
  readonly alert: string
  /** The printed step that `cure` follows. */
  readonly next: RegExp
  setUp(deployment: Deployment): Promise<Steps>
}

async function setSyncInterval(nats: NatsCluster, value: string): Promise<void> {
  for (const server of nats.servers.slice(1)) {
    const config = readFileSync(server.configFile, 'utf8')
    writeFileSync(
      server.configFile,
      config.replace(/sync_interval: "?\w+"?/, `sync_interval: "${value}"`),
    )
    await server.stop()
    await nats.start()
  }
}

export const INCIDENTS: readonly Incident[] = [
  {
    name: 'a NATS server is down',
    alert: 'NsqdReplicaMissing',
    next: /nats-3 is running/,
    async setUp(deployment) {
      const nats = await deployment.addCluster(2, 2)
      deployment.consume()
      return { stage: () => nats.servers[2]!.kill(), cure: () => nats.start() }
    },
  },
  {
    name: 'two NATS servers are down',
    alert: 'NsqdNoQuorum',
    next: /two of the three NATS servers are running/,
    async setUp(deployment) {
      const nats = await deployment.addCluster(2, 4)
      deployment.consume()
      return {
        stage: () => Promise.all(nats.servers.slice(1).map((server) => server.kill())),
        cure: () => nats.start(),
      }
    },
  },
  {
    name: 'two NATS servers stop syncing',
    alert: 'NsqdNatsNotSyncing',
    next: /sync_interval: always/,
    async setUp(deployment) {
      const nats = await deployment.addCluster(1, 1)
      deployment.consume()
      return {
        stage: () => setSyncInterval(nats, '2m'),
        cure: () => setSyncInterval(nats, 'always'),
      }
    },
  },
  {
    name: 'a node is down',
    alert: 'NsqdDown',
    next: /Check that it is running/,
    async setUp(deployment) {
      await deployment.addNode()
      const node = await deployment.addNode()
      deployment.consume()
      return { stage: () => node.end('SIGKILL'), cure: () => node.restart() }
    },
  },
  {
    name: 'a disk is full',
    alert: 'NsqdCannotWrite',
    next: /enlarge the disk/,
    async setUp(deployment) {
      const folder = new TempFolder('disk')
      deployment.defer(() => folder[Symbol.dispose]())
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', folder.path])
      deployment.defer(() => execFileSync('umount', [folder.path]))
      await deployment.addNode([], folder.at('data'))
      deployment.consume()
      return {
        stage: () =>
          assert.throws(
            () => writeFileSync(folder.at('other'), Buffer.alloc(64 * 1024 ** 2)),
            /ENOSPC/,
          ),
        cure: () => execFileSync('mount', ['-o', 'remount,size=1g', folder.path]),
      }
    },
  },
  {
    name: 'a certificate expires in two days',
    alert: 'NsqdCertificateExpiring',
    next: /Replace the file/,
    async setUp(deployment) {
      const { cert, key } = makeCertificates()
      await deployment.addNode([
        `--tls-cert=${cert}`,
        `--tls-key=${key}`,
        '--https-address=127.0.0.1:0',
      ])
      deployment.consume()
      return {
        cure() {
          writeFileSync(cert, TEST_CERT)
          writeFileSync(key, TEST_KEY)
        },
      }
    },
  },
  {
    name: 'a topic reaches max_depth',
    alert: 'NsqdPublishesRefused',
    next: /Add consumers/,
    async setUp(deployment) {
      await (await deployment.addNode()).configureTopic('orders', { max_depth: 20 })
      return { cure: () => deployment.consume() }
    },
  },
  {
    name: 'consumers know one of two nodes',
    alert: 'NsqdDeliveryStalled',
    next: /Connect consumers to every nsqd/,
    async setUp(deployment) {
      deployment.consume([await deployment.addNode()])
      const other = await deployment.addNode()
      return { cure: () => deployment.consume([other]) }
    },
  },
  {
    name: 'a consumer finishes nothing',
    alert: 'NsqdDeadConsumer',
    next: /Check their handlers/,
    async setUp(deployment) {
      const node = await deployment.addNode(['--msg-timeout=5s'])
      const client = new Client(connect(node.tcpPort, '127.0.0.1'))
      client.send('  V2')
      await client.subscribe('orders', 'billing', 5)
      const heartbeats = setInterval(() => client.command('NOP'), 10_000)
      const stop = (): void => {
        clearInterval(heartbeats)
        client.close()
      }
      deployment.defer(stop)
      return {
        cure() {
          stop()
          deployment.consume()
        },
      }
    },
  },
  {
    name: 'order_by has the wrong case',
    alert: 'NsqdPointerUnmatched',
    next: /order_by=json:\/Customer/,
    async setUp(deployment) {
      await (await deployment.addNode()).configureTopic('orders', { order_by: 'json:/customer' })
      deployment.consume()
      return {
        async cure(next) {
          const { isOk, output } = await deployment.tsq(
            .../\btsq (.*Customer)/.exec(next)![1]!.split(' '),
          )
          assert.ok(isOk, output)
        },
      }
    },
  },
]
