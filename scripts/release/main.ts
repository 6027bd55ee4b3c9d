// npm run tarballs: packs this version into release/, with checksums and a bill of materials.

import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { type Bundled, INSTALLED, manifestOf, root } from './manifests.ts'
import { packAll } from './packages.ts'

const output = path.join(root, 'release')
/** By what is installed, on every platform. */
const BROUGHT_ALONG = ['@nats-io/nats-core', '@nats-io/nkeys', '@nats-io/nuid', 'tweetnacl']
const MAX_BILL_BYTES = 64 * 1_024 * 1_024

interface Component {
  readonly name: string
  readonly version: string
}

/** npm's dependency list for the checkout, without the packages that users don't get. */
function billOfMaterials(bundled: readonly Bundled[]): string {
  const given = new Set(bundled.map(({ name, version }) => `${name}@${version}`))
  const installed = [...INSTALLED, ...BROUGHT_ALONG]
  const bill = JSON.parse(
    execFileSync('npm', ['sbom', '--sbom-format=cyclonedx'], {
      cwd: root,
      encoding: 'utf8',
      maxBuffer: MAX_BILL_BYTES,
    }),
  ) as {
    readonly metadata: object
    readonly components: readonly Component[]
  }
  const components = bill.components.filter(
    ({ name, version }) => installed.includes(name) || given.has(`${name}@${version}`),
  )
  const { version } = manifestOf('.')
  const component = { type: 'application', name: 'tsq', version, purl: `pkg:npm/tsq@${version}` }
  const metadata = { ...bill.metadata, component }
  const whole = { ...bill, metadata, components, dependencies: undefined }
  return `${JSON.stringify(whole, undefined, 2)}\n`
}

function checksums(): string {
  const lines = readdirSync(output).map((name) => {
    const hash = createHash('sha256').update(readFileSync(path.join(output, name)))
    return `${hash.digest('hex')}  ${name}\n`
  })
  return lines.join('')
}

rmSync(output, { recursive: true, force: true })
mkdirSync(output)
const bundled = await packAll(output)
const { version } = manifestOf('.')
writeFileSync(path.join(output, `tsq-${version}.cdx.json`), billOfMaterials(bundled))
writeFileSync(path.join(output, 'SHA256SUMS'), checksums())
for (const name of readdirSync(output)) console.log(`release/${name}`)
