// Writes docs/reference/findings.md from the table of findings.

import { type Declaration, FINDINGS } from '@tsq/admin'

const INTRODUCTION =
  'These are the codes of `tsq status --json` and of the annotation `finding` of an alert. An error or a warning makes the command exit with 1. ' +
  'A finding gives the one next step that fits the cause that was observed, and none if no cause was. `{name}` stands for a value. ' +
  '[Operations](status.md#findings) has the limits behind the levels.'

export function findingsReference(): string {
  const sections = Object.entries<Declaration>(FINDINGS).map(([code, declaration]) => {
    const { levels, entry, alerts = [], advice } = declaration
    const facts = [
      `Level: ${levels.join(', ')}.`,
      ...(alerts.length === 0
        ? []
        : [`Alerts: ${alerts.map((name) => `\`${name}\``).join(', ')}.`]),
      `See [troubleshooting](../guides/run/troubleshooting.md#${entry}).`,
    ]
    const steps = Object.values(advice).filter((text) => text !== '')
    const list = steps.map((text) => `- ${text}`).join('\n')
    return [`## ${code}`, facts.join(' '), list].filter(Boolean).join('\n\n')
  })
  return `${['# Findings', INTRODUCTION, ...sections].join('\n\n')}\n`
}
