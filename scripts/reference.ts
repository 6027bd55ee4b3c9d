// Writes docs/reference and the Grafana dashboard from their tables: npm run docs. With --check it
// only says whether that would change anything.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { CHANNEL_SETTINGS, SETTINGS } from '@tsq/nsqd'
import { httpReference, openApiDocument } from '@tsq/nsqd/http-reference'

import { commandPages } from './command-reference.ts'
import { findingsReference } from './findings-reference.ts'
import { grafanaDashboard } from './grafana/dashboard.ts'
import { withMetricTables } from './metrics-reference.ts'

const root = path.resolve(import.meta.dirname, '../..')
const folder = path.join(root, 'docs/reference')

const NOTICE = '_Generated from the source code by `npm run docs`. Do not edit this page._'

const markdownPages = [
  ...commandPages,
  { file: 'settings.md', text: settingsText() },
  { file: 'findings.md', text: findingsReference() },
  { file: 'nsqd-http.md', text: httpReference() },
]
const pages = [
  ...markdownPages.map(({ file, text }) => ({
    file,
    text: markGenerated(quotePlaceholders(text)),
  })),
  { file: 'metrics.md', text: withMetricTables(read(path.join(folder, 'metrics.md'))) },
  { file: 'nsqd-openapi.json', text: jsonText(openApiDocument()) },
  { file: '../../contrib/grafana/tsq-nsqd.json', text: jsonText(grafanaDashboard()) },
]

function jsonText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`
}

/** Puts the notice below the page's title. */
function markGenerated(page: string): string {
  return page.replace('\n\n', `\n\n${NOTICE}\n\n`)
}

/** Help texts are written for a terminal. In Markdown, a bare `<TOPIC>` would be an HTML tag, which a Git host hides. */
function quotePlaceholders(page: string): string {
  return page.replaceAll(
    /(^```.*?^```$|`[^`]+`)|(?:<[A-Za-z][\w-]*>\w*|\{\{\w+\}\})+/gms,
    (text, code?: string) => code ?? `\`${text}\``,
  )
}

/** The settings of topics and channels. */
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
      'Change settings while nsqd runs, with `tsq topic set`, `tsq channel set` or `PUT /topic/settings`. They take effect at once, ' +
        'also for waiting messages. With the defaults, nsqd behaves like NSQ.',
      ['| name | scope | values | default | meaning |', '|---|---|---|---|---|', ...rows].join(
        '\n',
      ),
      'A setting on a topic applies to all its channels, unless a channel overrides it. `-` in a name is read as `_`. ' +
        'See [values](configuration.md#values) for durations and sizes.',
      '## In the configuration file',
      'Each nsqd stores overrides with the topic. To cover future topics on every node, use the configuration file of each nsqd. ' +
        '`*` matches any characters, and a pattern must match the whole name. The last matching entry wins, and an override on the topic ' +
        'or channel wins over all entries. Names that end in `.dead` match only patterns that end in `.dead`.',
      '```toml\n[[topics]]\nmatch = "orders.*"\nmax_depth = "20GB"\n```',
      'Entries are read at every start. If the entry that set `retain_for` is gone, nsqd keeps it as an override and logs how to delete the history.',
      '## In a cluster',
      'With `--replicate-to`, `tsq` and the web UI write the settings, channels and pauses of replicated topics to the **catalog** in NATS. ' +
        'It reaches every node, also one that is down or joins later, and replaces earlier overrides of the same setting. ' +
        'For a local topic, the HTTP routes, and `tsq` with `--nsqd-http-address`, change single nodes unless given `cluster=true` or `--whole-cluster`. ' +
        'nsqadmin and `tsq status` report nodes that disagree.',
      'Without replication, a change for the whole cluster goes to every running node. A new topic is created and listed on all of them. ' +
        'If only some nodes have the topic, the others create it **unlisted**: they have the settings of the topic and its channels, but ' +
        'consumers are not sent there. A node lists it at its first message or durable subscription, for `tsq topic create`, for a declaration, and for a `PUT` of settings without `cluster`. ' +
        'If no node is listed for it, a change of settings or `tsq channel create` lists them all.',
      'A node that creates or lists a topic also asks up to 8 other nodes, found through any nsqlookupd or gossip, and takes the settings ' +
        'that have had the most changes. It delivers nothing meanwhile, but does not wait for one slow node that is not listed ' +
        'if the others have no settings. Ephemeral topics are left out.',
      [
        '| case | outcome |',
        '|---|---|',
        '| A node that is listed for the topic is down during a change | It keeps its settings. Repeat the command |',
        '| A node that is listed for the topic does not respond | After `--http-client-request-timeout` the topic delivers. If it has no settings yet, it logs a warning and asks again for 10 minutes |',
        '| `--http-auth`, or client certificates with `--tls-required` | Nodes do not ask each other, and the command warns. Repeat it after adding a node |',
        '| Publishes to a node that is still asking | `dedupe_by`, `max_depth` and `max_delay` do not refuse them yet |',
        '| NSQ | It keeps no settings for later, and the command warns |',
        "| The topic is deleted by NSQ's nsqadmin, on single nodes, or while a node is down | Nodes that were missed keep the settings, and pass them on if the topic returns. `tsq topic delete` removes them |",
        "| NSQ's nsqadmin | It does not see unlisted nodes. Use `tsq` to undo what `tsq` did there, such as a pause |",
      ].join('\n'),
      '## Over HTTP',
      '`GET /topic/settings?topic=orders` returns the effective settings (`settings`), the overrides of the topic (`own`) and of its ' +
        'channels (`channels`), and the source of the other values (`from`). Add `&channel=billing` for one channel. `PUT` takes a JSON object such as ' +
        '`{"max_depth": 1000000, "rate": null}`, in which `null` removes an override. It responds like `GET`, with `created` ' +
        'if it has created the topic. A change is applied whole, or refused with 400 `INVALID_SETTING` and every reason.',
      '## Changes that discard',
      'A new value of `ttl`, `when_expired`, `max_depth`, `when_full`, `filter`, `retain_for`, `retain_bytes`, `max_dead`, `keep_dead_for`, `keep_finished` or `keep_results` also applies to what is stored, and so does removing one. nsqd [counts](topology.md#what-counts-as-a-loss) what that would discard on all nodes that the change reaches. If it is anything, no node makes the change, unless you accept the loss:',
      [
        '| changed by | without consent | to accept the loss |',
        '| --- | --- | --- |',
        '| `tsq topic set`, `tsq channel set`, their `unset`, `tsq apply` | A terminal is asked, and a script is refused | `--yes` |',
        '| The web UI | It asks | **Save and discard** |',
        '| `Admin` | It fails with `WOULD_DISCARD` | `{ discard: true }` |',
        '| HTTP | 409 `WOULD_DISCARD` | `discard=true` |',
        '| A declaration, in any language | That setting is left out with a warning, and the rest is applied | A `version` above any that the channel has had |',
      ].join('\n'),
      'What cannot be counted is taken for a loss: messages that cannot be read within 2 s, and a part of a replicated topic that no node answers for. The configuration file is not checked, and neither are the ids that a shorter `dedupe_for` forgets.',
      '## When a channel is full',
      [
        '- With `when_full=refuse`, publishes to the whole topic fail while one channel is at `max_depth`: `E_PUB_FAILED` over TCP, ' +
          '503 `TOPIC_FULL` over HTTP. The limit is checked once per turn of the event loop and a batch is accepted whole, so it can be exceeded slightly.',
        '- With `drop_oldest` or `drop_largest`, only the full channel loses messages. Deferred messages are kept and do not count.',
        '- `drop_largest` drops the oldest messages of the `fair_by` or `order_by` key that uses most of the limit, in messages or bytes. Without keys it is the same as `drop_oldest`.',
        '- `drop_largest` drops nothing until it knows the keys. A topic that is paused or has no channel keeps everything, and the limit applies afterwards. If the key index fills before `max_depth` is reached, publishes are refused at `max_depth`.',
        '- A return of dead letters to a channel that drops stops at `max_depth`, and keeps the rest.',
        '- Messages in flight do not count. The backlog of a paused topic counts for each of its channels, and a topic without channels counts as one channel.',
        '- Ephemeral channels always drop the oldest, at `--mem-queue-size` or `max_depth`, whichever is less. A limit in bytes does not apply to ephemeral topics.',
      ].join('\n'),
    ].join('\n\n') + '\n'
  )
}

const isCheck = process.argv.includes('--check')
for (const { file, text } of pages) {
  const target = path.join(folder, file)
  if (isCheck) {
    if (normalize(file, read(target)) !== normalize(file, text)) {
      process.stderr.write(
        `${path.relative(root, target)} differs from its source; run "npm run docs"\n`,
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

/**
 * The formatter lays out Markdown tables, so only the words of a page are compared. JSON is not
 * formatted, and is compared in full.
 */
function normalize(file: string, text: string): string {
  if (file.endsWith('.json')) return text.replaceAll('\r\n', '\n')
  return text.replace(/[\s|\\-]+/g, ' ')
}
