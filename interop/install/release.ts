// Installs the tarballs in release/, and the last commit from its git URL, as users do. Part of `npm run release`.

import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { VERSION } from '@tsq/protocol'

import { repositoryFolder } from '../folders.ts'
import { INSTALL_COMMANDS, Machine } from './machine.ts'
import { installNode, NODE_VERSIONS } from './node-versions.ts'
import { useShop } from './shop.ts'

/** As npm, Node and the daemons print one. */
const WARNING = /npm warn|Warning:|WARNING:|ERROR:/
const TOOLS = '@arethetypeswrong/cli@0.18.5 @types/node@26.6.13 esbuild@0.28.2 typescript@5.9.3'

const tarball = (name: string): string =>
  `'${join(repositoryFolder, 'release', `${name}-${VERSION}.tgz`)}'`
const libraries = ['tsq-protocol', 'tsq-client', 'tsq-memberlist'].map(tarball)

for (const major of new Set([process.versions.node.split('.')[0]!, ...NODE_VERSIONS])) {
  test(`the tarballs install and run on Node ${major} without a warning`, async () => {
    using machine = new Machine(await installNode(major))
    await machine.run(`npm install --global ${tarball('tsq')}`)
    await machine.run(`npm install ${libraries.join(' ')}`)
    // Only replication may load the NATS client.
    rmSync(machine.folder.at('global/lib/node_modules/tsq/node_modules/@nats-io'), {
      recursive: true,
    })
    for (const command of readdirSync(machine.folder.at('global/bin')))
      await machine.run(`${command} --help`)
    await machine.useCluster('@tsq/client')
    assert.doesNotMatch(machine.output, WARNING)
  })
}

test("the README's commands install tsq from a git URL, into a project and globally", async () => {
  using machine = new Machine()
  await machine.useNpm('12')
  for (const command of INSTALL_COMMANDS) await machine.run(command)
  await machine.run('npm ci')
  await machine.useCluster('tsq')
  await machine.runReadmeExamples()
  await machine.run('npm install pg@8.23.1 zod@4.6.7')
  await useShop(machine)
  rmSync(machine.folder.at('app/node_modules'), { recursive: true })
  await machine.run(`npm uninstall tsq && npm install ${libraries.join(' ')}`)
  await machine.useCluster('@tsq/client')
})

const TYPESCRIPT_PROGRAM = `
import { Producer as ClientProducer } from '@tsq/client'
import { Reader } from '@tsq/client/nsqjs'
import { Memberlist } from '@tsq/memberlist'
import { openBroker, Producer } from 'tsq'

openBroker({ inMemory: true }).then(async (broker) => {
  const producer = new Producer({ nsqd: broker })
  await producer.publish('orders', 'order 1')
  await producer.close()
  await broker.close()
  console.log(typeof ClientProducer, typeof Reader, typeof Memberlist)
})
`

/** What applications put before an ES module bundle, for their CommonJS dependencies. */
const BANNER = `import { createRequire } from 'module'; import path from 'path'; import { fileURLToPath } from 'url';
const require = createRequire(import.meta.url), __dirname = path.dirname(fileURLToPath(import.meta.url));`

test('CommonJS projects compile and bundle the packages', async () => {
  using machine = new Machine()
  const tarballs = [tarball('tsq'), ...libraries]
  await machine.run(`npm install --ignore-scripts ${TOOLS} ${tarballs.join(' ')}`)
  machine.write('main.ts', TYPESCRIPT_PROGRAM)
  await machine.run('tsc --strict --module commonjs --target es2022 main.ts')
  await machine.run('esbuild --bundle --platform=node --format=cjs --outfile=bundle.cjs main.ts')
  await machine.run(
    `esbuild --bundle --platform=node --format=esm --banner:js="${BANNER}" --outfile=bundle.mjs main.ts`,
  )
  for (const program of ['main.js', 'bundle.cjs', 'bundle.mjs']) {
    assert.equal(await machine.run(`node ${program}`), 'function function function\n')
  }
  // The packages are ESM, which every supported Node can require.
  for (const file of tarballs) await machine.run(`attw ${file} --ignore-rules cjs-resolves-to-esm`)
})
