// All packages have the same version.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { VERSION } from '@tsq/protocol'

import { PACKAGE_FOLDERS } from './workspaces.ts'
import { REPOSITORY } from '@tsq/testing'

interface Manifest {
  readonly version: string
  readonly bin?: Readonly<Record<string, string>>
  readonly dependencies?: Readonly<Record<string, string>>
}

function manifestOf(folder: string): Manifest {
  return JSON.parse(readFileSync(path.join(REPOSITORY, folder, 'package.json'), 'utf8')) as Manifest
}

test('all packages and their workspace dependencies have the same version', () => {
  const { version } = manifestOf('.')
  assert.equal(VERSION, version)
  for (const [name, folder] of PACKAGE_FOLDERS) {
    const manifest = manifestOf(folder)
    assert.equal(manifest.version, version, name)
    for (const [other, wanted] of Object.entries(manifest.dependencies ?? {})) {
      if (other.startsWith('@tsq/')) assert.equal(wanted, version, `${name} wants ${other}`)
    }
  }
})

test('the root, which a git URL installs, has the commands and dependency versions of the packages', () => {
  const { bin = {}, dependencies = {} } = manifestOf('.')
  assert.deepEqual(Object.keys(bin), Object.keys(manifestOf('packages/tsq').bin!))
  const used = {
    ...manifestOf('packages/nsqd').dependencies,
    ...manifestOf('packages/cluster').dependencies,
    ...manifestOf('packages/daemon').dependencies,
    ...manifestOf('companions/feeds').dependencies,
  }
  for (const [name, version] of Object.entries(dependencies)) {
    assert.equal(version, used[name], name)
  }
})

test('the Python library has the version of the packages', () => {
  const project = readFileSync(path.join(REPOSITORY, 'clients/python/pyproject.toml'), 'utf8')
  assert.equal(/^version = "(.*)"$/m.exec(project)?.[1], VERSION)
})
