// Checks the examples in the packages' READMEs and the client's reference, in a project with the packed tarballs.
// interop/install/installed.test.ts checks those of the guides.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { runExamples, typeCheck } from './manual/examples.ts'
import { pagesIn, repository } from './manual/markdown.ts'
import { packAll } from './release/packages.ts'
import { PACKAGE_GROUPS } from './workspaces.ts'

/** Installs the tarballs into a project. Packages of others are linked from this repository. */
async function install(project: string, folder: TempFolder): Promise<void> {
  symlinkSync(path.join(repository, 'node_modules'), folder.at('node_modules'))
  const tarballs = folder.at('tarballs')
  mkdirSync(tarballs)
  await packAll(tarballs)
  for (const name of readdirSync(tarballs)) {
    const tarball = path.join(tarballs, name)
    const unpacked = `${tarball}.d`
    mkdirSync(unpacked)
    execFileSync('tar', ['-xzf', tarball, '-C', unpacked, '--strip-components=1'])
    const manifest = readFileSync(path.join(unpacked, 'package.json'), 'utf8')
    const { name: imported } = JSON.parse(manifest) as { readonly name: string }
    const target = path.join(project, 'node_modules', imported)
    mkdirSync(path.dirname(target), { recursive: true })
    execFileSync('mv', [unpacked, target])
  }
}

test('the examples of the packages compile in strict mode and do what they say', async () => {
  using folder = new TempFolder('examples')
  await install(folder.at('app'), folder)
  const examples = folder.at('app/examples')
  const readmes = PACKAGE_GROUPS.flatMap((group) => pagesIn(group)).filter((page) =>
    /^\w+\/\w+\/README\.md$/.test(page),
  )
  typeCheck(examples, [...readmes, ...pagesIn('docs/reference/client')])
  await runExamples(examples, folder.at('app/node_modules/tsq/bin/tsq.js'), [
    { page: 'packages/client/README.md', number: 1, prints: /^billed 1\n/ },
    { page: 'packages/admin/README.md', number: 1, prints: /^\d+\n/ },
    { page: 'packages/memberlist/README.md', number: 1, prints: /^1 there\n$/ },
  ])
})
