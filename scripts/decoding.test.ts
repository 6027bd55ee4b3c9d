// What a user supplies becomes text only in packages/daemon/src/text.ts. The other ways replace bad bytes silently.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { PACKAGE_FOLDERS } from './workspaces.ts'
import { REPOSITORY } from '@tsq/testing'

interface Rule {
  readonly pattern: RegExp
  readonly instead: string
  /** The files that the rule applies to; all by default. */
  readonly within?: RegExp
  /** By file, why it needs no strict decoding. */
  readonly except: Readonly<Record<string, string>>
}

const OWN = 'tsq has written the file'
const KERNEL = 'the kernel has written the file'
const SHOWN = 'it only chooses how to show bytes'

const RULES: readonly Rule[] = [
  {
    pattern: /readFile(?:Sync)?\([^\n]*'utf-?8'|readFileSync\([^\n]*\)\.toString\(/,
    instead: 'readTextFile',
    except: {
      'companions/traffic/src/replay/nsq/state-file.ts': OWN,
      'packages/daemon/src/process/open-files-limit.ts': KERNEL,
      'packages/nsqd/src/flow/warnings-file.ts': OWN,
      'packages/nsqd/src/offline/import/nsq/queue-files.ts': 'NSQ has written the file',
      'packages/nsqd/src/offline/import/records.ts': OWN,
      'packages/nsqd/src/options/stored-data.ts': 'NSQ has written the file',
      'packages/nsqd/src/system/mounts.ts': KERNEL,
      'packages/tsq/src/up/state.ts': OWN,
    },
  },
  {
    pattern: /new (?:Text|String)Decoder\(/,
    instead: 'decodeText',
    except: {
      'companions/traffic/src/record/publish-line.ts': SHOWN,
      'companions/traffic/src/show/shown-body.ts': SHOWN,
      'packages/daemon/src/text.ts': 'it is the strict call',
      'packages/protocol/src/quote.ts': SHOWN,
    },
  },
  {
    pattern: /\bbody\.toString\((?:'utf-?8')?\)|String\((?:request\.)?body\)/,
    instead: 'bodyText',
    within: /^(?:packages\/(?:daemon|nsqd|nsqadmin|nsqlookupd)|companions\/feeds)\/src\/http\//,
    except: { 'packages/daemon/src/http/routes/static-files.ts': 'the page is part of tsq' },
  },
  {
    pattern:
      /createInterface\(\{ input: (?:process\.)?stdin|stdin\.setEncoding|text\((?:\w+\.)?stdin/,
    instead: 'decodeLines',
    except: {
      'packages/nsqadmin/src/auth/hash-password.ts': 'it checks the typed bytes too',
      'packages/tsq/src/common/safety.ts': 'the answer is only compared with ASCII',
    },
  },
]

const sources = [...PACKAGE_FOLDERS.values()]
  .filter((folder) => !/\/(?:testing|ui)$/.test(folder))
  .flatMap((folder) =>
    readdirSync(path.resolve(REPOSITORY, folder, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => path.resolve(REPOSITORY, folder, 'src', name)),
  )
  .map((file) => ({ file: path.relative(REPOSITORY, file), code: readFileSync(file, 'utf8') }))

for (const { pattern, instead, within = /./, except } of RULES) {
  test(`users' text is decoded with ${instead} from @tsq/daemon`, () => {
    const found = sources.filter(({ file, code }) => within.test(file) && pattern.test(code))
    assert.deepEqual(found.map(({ file }) => file).toSorted(), Object.keys(except))
  })
}
