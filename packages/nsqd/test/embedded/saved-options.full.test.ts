import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { createLogger, silentLogger, withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'
import { enumerate, FaultyFiles } from '@tsq/testing/file-faults'

import { saveOptions, warnOfLostOptions } from '../../src/embedded/saved-options.ts'
import { nsqdOptions } from '../../src/options/options.ts'

test('whichever call fails, embedded.cfg is whole, and neither step fails silently', async () => {
  using folder = new TempFolder('saved-options')
  const options = withDefaults(nsqdOptions, { dataPath: folder.path })
  let log = ''
  const logger = createLogger({ destination: { write: (line) => void (log += line) } })
  await enumerate((injector) => {
    using files = new FaultyFiles(folder.path, injector)
    files.unaffected(() => saveOptions(folder.path, { maxMsgSize: 111 }, silentLogger()))
    log = ''
    saveOptions(folder.path, { maxMsgSize: 222 }, logger)
    const isSaved = log === ''
    warnOfLostOptions(options, logger)
    injector.repair()
    assert.match(log, /option not in effect|cannot read openBroker/)
    const content = readFileSync(folder.at('embedded.cfg'), 'utf8')
    assert.match(content, isSaved ? /= 222\n$/ : /= (111|222)\n$/)
    assert.deepEqual(files.placedUnsynced, [])
  })
})
