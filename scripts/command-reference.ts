// The pages of docs/reference/cli, from the command table.

import { environmentName, type Option, referenceMarkdown } from '@tsq/daemon'
import { synopsis, visibleOptions } from '@tsq/daemon/command'
import { clientKeys } from '@tsq/tools'
import { CLIENT_OPTION_FLAGS, commands, loadCommands, type LoadedEntry } from 'tsq/manual'

const entries = (await loadCommands(commands)).slice(1)

const SHARED_PAGE = 'shared-options.md'

/** The connection flags of `tsq topic list`, which most commands have with the same meaning. */
const connectionFlags = Object.fromEntries(
  Object.entries(entries.find(({ name }) => name === 'tsq topic list')!.command!.options).filter(
    ([, { group }]) => group === 'Connection',
  ),
)

/** One page for each command, with a section for each of its subcommands. */
const ownPages = entries
  .filter(({ name }) => name.split(' ').length <= 2)
  .map((entry) => {
    const described = new Set<Option<unknown>>()
    const children = entries.filter(({ name }) => name.startsWith(`${entry.name} `))
    const parts = [
      `# ${entry.title}`,
      ...sectionOf(
        entry,
        described,
        'See [the command line](../configuration.md#the-tsq-command) for flag syntax, environment variables and exit codes.',
      ),
      ...children.flatMap((child) => [`## ${child.title}`, ...sectionOf(child, described)]),
    ]
    if ([...described].some(({ flag }) => CLIENT_OPTION_FLAGS.includes(flag))) {
      parts.push(
        '## Client options',
        `The [client options](${SHARED_PAGE}#client-options) are the same for all tools.`,
      )
    }
    return {
      file: `cli/${entry.title.replaceAll(' ', '-')}.md`,
      text: `${parts.filter(Boolean).join('\n\n')}\n`,
    }
  })

export const commandPages = [...ownPages, { file: `cli/${SHARED_PAGE}`, text: sharedText() }]

/** @param described the options already on the page, which are only named. */
function sectionOf(
  { name, title, summary, command, alias }: LoadedEntry,
  described: Set<Option<unknown>>,
  preface = '',
): string[] {
  const other = alias === undefined ? name : name.replace(/\S+$/, alias)
  const intro =
    `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.${other === title ? '' : ` Also \`${other}\`.`} ${preface}`.trim()
  if (command === undefined) return [intro]
  const hasConfig = 'main' in command && command.hasConfig === true
  const all = Object.entries(visibleOptions(command)).filter(([key]) => key in command.options)
  // With a configuration file, the command's own table must show the flag's key.
  const shared = all.map(([, one]) => one).filter((one) => !hasConfig && isConnectionFlag(one))
  const options = all.filter(([, one]) => !shared.includes(one))
  const known = options
    .filter(([, one]) => described.has(one))
    .map(([, { flag }]) => `\`--${flag}\``)
  const fresh = Object.fromEntries(options.filter(([, one]) => !described.has(one)))
  for (const [, one] of options) described.add(one)
  const examples = command.examples.map((example) => `${title} ${example}`.trim())
  return [
    intro,
    ['```', synopsis(title, command), '', ...examples, '```'].join('\n'),
    Object.entries(command.args ?? {})
      .map(([word, { doc }]) => `- \`${word}\`: ${doc}`)
      .join('\n'),
    ...(command.notes ?? []),
    preface && all.length > 0 ? '## Flags' : '',
    hasConfig
      ? `A flag overrides its variable \`${environmentName(title, '')}<FLAG>\`, which overrides the key in the TOML file given by \`--config\`.`
      : '',
    known.length > 0 ? `Flags described above: ${known.join(', ')}.` : '',
    shared.length > 0
      ? `[Connection flags](${SHARED_PAGE}#connection): ${shared.map(({ flag }) => `\`--${flag}\``).join(', ')}.`
      : '',
    referenceMarkdown(fresh, hasConfig).trim(),
  ]
}

function isConnectionFlag({ flag, doc, defaultText }: Option<unknown>): boolean {
  return Object.values(connectionFlags).some(
    (one) => one.flag === flag && one.doc === doc && one.defaultText === defaultText,
  )
}

function sharedText(): string {
  const parts = [
    '# Options that commands share',
    "This page describes the flags by which the `tsq` commands reach a cluster, and the client options of the tools that consume or publish. Each command's page names the ones that it takes.",
    referenceMarkdown(connectionFlags, false).trim().replace(/^### /, '## '),
    'A [connection file](../configuration.md#connection-files) or [environment variables](../configuration.md#environment-variables) can replace these flags.',
    clientOptionText(),
  ]
  return `${parts.join('\n\n')}\n`
}

function clientOptionText(): string {
  const rows = Object.entries(clientKeys).map(
    ([key, { doc }]) => `| \`${key}\` | ${doc.replaceAll('|', String.raw`\|`)} |`,
  )
  return [
    '## Client options',
    '`--consumer-opt` and `--producer-opt` take `key,value`, once for each key. `-` in a key is read as `_`; a key without a value ' +
      'means `true`; durations need a unit. Defaults are in parentheses. Consumer options have no effect on a producer.',
    ['| key | meaning |', '|---|---|', ...rows].join('\n'),
  ].join('\n\n')
}
