import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'

import { DaemonProcess, findFreePort, TempFolder, until } from '@tsq/testing'

import { buildJava } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { codeBlocks, testGuideConsumer } from './guide-consumer.ts'

testGuideConsumer('java', 'Billing.java', async (file) => [...(await buildJava()), file])

const MACHINES = /"10\.0\.0\.11:4150".*"10\.0\.0\.13:4150"/
const IMPORTS = [
  'com.sproutsocial.nsq',
  'java.io',
  'java.nio.file',
  'java.security',
  'java.security.cert',
  'javax.net.ssl',
]

test('the lines for nsq-j in the guide for machines consume with TLS and a login', async (t) => {
  const java = await prepareOrSkip(t, buildJava)
  if (java === undefined) return
  using folder = new TempFolder('java-tls')
  writeFileSync(folder.at('tsq.tgz'), gzipSync(''))
  const at = (name: string): string => folder.at(`cluster/${name}`)
  execFileSync(join(repositoryFolder, 'node_modules/.bin/tsq'), [
    ...'cluster init --disk=20GB 10.0.0.11 10.0.0.12 10.0.0.13'.split(' '),
    `--package=${folder.at('tsq.tgz')}`,
    `--dir=${at('')}`,
  ])
  // A machine's certificate also holds for its loopback address.
  await using nsqd = await startNsqd({
    binary: 'ours',
    flags: [
      `--tls-cert=${at('machines/10.0.0.11/host.pem')}`,
      `--tls-key=${at('machines/10.0.0.11/host.key')}`,
      '--tls-required=tcp-https',
      '--tls-min-version=tls1.2',
      '--https-address=127.0.0.1:0',
      `--auth-users-file=${at('users.toml')}`,
      // The test publishes without a login.
      '--http-auth=false',
    ],
  })
  await nsqd.postOk('/pub?topic=orders', 'one')
  const [, lines = ''] = codeBlocks('docs/guides/build/other-languages.md', 'java')
  assert.match(lines, MACHINES)
  // The first machine is down.
  const addresses = `"127.0.0.1:${await findFreePort()}", "${nsqd.tcpAddress}"`
  writeFileSync(
    folder.at('Billing.java'),
    `${IMPORTS.map((name) => `import ${name}.*;`).join('\n')}
    public class Billing {
      public static void main(String[] args) throws Exception {
        ${lines.replace(MACHINES, addresses).replaceAll('"app/', `"${at('app')}/`)}
        subscriber.subscribe("orders", "billing", (byte[] body) -> System.err.println("billed " + new String(body)));
      }
    }`,
  )
  await using consumer = new DaemonProcess([...java, folder.at('Billing.java')], [])
  const isBilled = (): boolean => {
    assert.ok(consumer.isRunning, consumer.output)
    return consumer.output.includes('billed one')
  }
  await until('the order is billed', isBilled, { timeoutMs: 60_000, everyMs: 50 })
})
