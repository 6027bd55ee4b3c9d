import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'

import { LINUX_ONLY, moduleFile } from '@tsq/testing'

const MODULE = moduleFile(import.meta, '../../src/process/open-files-limit')

test(
  'the limit of open files is the one the process was started with',
  {
    skip: LINUX_ONLY,
  },
  () => {
    const script = `import('${MODULE}').then((m) => console.log(m.openFilesLimit()))`
    const command = 'ulimit -n 321 && exec "$0" -e "$1"'
    const response = execFileSync('sh', ['-c', command, process.execPath, script], {
      encoding: 'utf8',
    })
    assert.equal(response, '321\n')
  },
)
