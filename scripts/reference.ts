// Writes docs/reference from the option tables: npm run docs. With --check it only says whether that would change anything.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { CHANNEL_SETTINGS, SETTINGS } from '@tsq/nsqd'
import { httpReference, openApiDocument } from '@tsq/nsqd/http-reference'

import { commandPages } from './command-reference.ts'

const folder = path.resolve(import.meta.dirname, '../../docs/reference')

const pages = [
  ...commandPages,
  { file: 'settings.md', text: settingsText() },
  { file: 'nsqd-http.md', text: httpReference() },
  { file: 'nsqd-openapi.json', text: `${JSON.stringify(openApiDocument(), undefined, 2)}\n` },
]

/** What can be set for topics and channels. */
function settingsText(): string {
  const ofChannels = new Set(CHANNEL_SETTINGS)
  const rows = SETTINGS.map((row) => {
    const subject = ofChannels.has(row) ? 'channel' : 'topic'
    const shown = row.write(row.default)
    return `| \`${row.name}\` | ${subject} | ${row.allowed} | ${shown === null ? '' : `\`${shown}\``} | ${row.doc} |`
  })
  return (
    [
      '# Settings of topics and channels',
      'They are changed while nsqd runs, with `tsq topic set`, `tsq channel set` or `PUT /topic/settings`, and count at once, for what ' +
        'waits already too. With nothing set nsqd does what NSQ does.',
      ['| name | of a | values | default | meaning |', '|---|---|---|---|---|', ...rows].join('\n'),
      'A setting on a topic applies to all its channels, unless a channel overrides it. `-` in a name is read as `_`. ' +
        'Durations are written `90s`, `1h30m` or `7d`, sizes `500KB`, `20GB` in powers of 1024.',
      '## In the configuration file',
      'Each nsqd keeps what it was told beside the topic. What must hold for topics that are still to come, on every node, belongs into ' +
        'the configuration file of each. `*` stands for any characters, and the pattern must match the whole name. Of several that match ' +
        'the last one counts, and what is said of the very topic or channel goes before all of them. Names that end in `.dead` are matched ' +
        'only by patterns that end so.',
      '```toml\n[[topics]]\nmatch = "orders.*"\nmax_depth = "20GB"\n```',
      '## Over HTTP',
      '`GET /topic/settings?topic=orders` tells what counts (`settings`), what is said of this topic (`own`), where the rest comes from ' +
        '(`from`) and what is said of single channels. With `&channel=billing` it tells that of a channel. `PUT` takes a JSON object such as ' +
        '`{"max_depth": 1000000, "rate": null}`; `null` takes back what was said before. It makes the topic if there is none, and answers as ' +
        '`GET` does. A change is taken whole, or refused with every reason: 400 `INVALID_SETTING …`.',
      '## When a channel is full',
      'With `max_depth` and `when_full=refuse` publishes to the whole topic are refused while the channel is full: `E_PUB_FAILED` over TCP, ' +
        '503 `TOPIC_FULL` over HTTP. It is looked at once a turn of the event loop, so a little more may be taken, and a batch is taken whole. ' +
        'A topic without channels counts as one, and what a paused topic holds back counts for each of its channels. With `drop_oldest` ' +
        'only the full channel loses messages; deferred ones are kept, and do not count. Ephemeral channels always drop the oldest, at ' +
        '`--mem-queue-size` or `max_depth`, whichever is less. Bytes are those of the log from the first message that the channel has not ' +
        'been given, and do not count for ephemeral topics.',
    ].join('\n\n') + '\n'
  )
}

const isCheck = process.argv.includes('--check')
for (const { file, text } of pages) {
  const target = path.join(folder, file)
  if (isCheck) {
    if (normalize(read(target)) !== normalize(text)) {
      process.stderr.write(
        `docs/reference/${file} is not what the options say; run "npm run docs"\n`,
      )
      process.exitCode = 1
    }
    continue
  }
  mkdirSync(path.dirname(target), { recursive: true })
  writeFileSync(target, text)
}

function read(file: string): string {
  try {
    return readFileSync(file, 'utf8')
  } catch {
    return ''
  }
}

/** The formatter lays out the tables, so only their words are compared. */
function normalize(text: string): string {
  return text.replace(/[\s|\\-]+/g, ' ')
}
