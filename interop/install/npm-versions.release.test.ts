// The README's install commands on each current npm. To spare the build, they install a package that
// is made as tsq is, by a `prepare` script. release.ts installs tsq itself.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { INSTALL_COMMANDS, Machine } from './machine.ts'

const MANIFEST = {
  name: 'tsq',
  version: '1.0.0',
  private: true,
  bin: { tsq: 'dist/tsq.sh' },
  files: ['/dist'],
  scripts: { prepare: 'mkdir -p dist && cp tsq.sh dist' },
}
const COMMIT = 'git add . && git -c user.name=test -c user.email=test@example.com commit -qm test'

for (const major of ['11', '12']) {
  test(`the README's commands install and update tsq with npm ${major}, and npm ci repeats it`, async () => {
    using machine = new Machine()
    await machine.useNpm(major)
    assert.match(await machine.run('npm --version'), new RegExp(`^${major}\\.`))
    const source = machine.folder.at('source')
    machine.write('../source/package.json', JSON.stringify(MANIFEST))
    for (const build of ['first', 'second']) {
      machine.write('../source/tsq.sh', `#!/bin/sh\necho ${build}\n`)
      await machine.run(`cd '${source}' && git init -q && ${COMMIT}`)
      for (const command of INSTALL_COMMANDS)
        await machine.run(`TSQ_GIT='git+file://${source}'; ${command}`)
      await machine.run(`npm ci --cache='${machine.folder.at(build)}'`)
      const both = await machine.run('node_modules/.bin/tsq && ../global/bin/tsq')
      assert.equal(both, `${build}\n${build}\n`)
    }
  })
}
