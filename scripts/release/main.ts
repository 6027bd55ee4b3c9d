// npm run tarballs: packs this version into release/, with checksums and a bill of materials.

import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { billOf, installedComponents, npmComponent, writeChecksums } from './bill.ts'
import { manifestOf, root } from './manifests.ts'
import { packAll } from './packages.ts'

const output = path.join(root, 'release')

rmSync(output, { recursive: true, force: true })
mkdirSync(output)
const bundled = await packAll(output)
const bill = billOf([...bundled.map(npmComponent), ...installedComponents()])
writeFileSync(path.join(output, `tsq-${manifestOf('.').version}.cdx.json`), bill)
writeChecksums(output)
for (const name of readdirSync(output)) console.log(`release/${name}`)
