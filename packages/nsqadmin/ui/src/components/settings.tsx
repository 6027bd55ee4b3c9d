// Shows a topic's or channel's settings with the source of each value, and changes them on every node.

import { useMutation, useQuery } from '@tanstack/react-query'
import { useState, type FormEvent } from 'react'
import { Badge, Button, monoInputClass, Notice, Panel, TextInput } from '@tsq/ui'
import { plural } from '@tsq/ui/format'

import type { Outcome, Settings } from '../../../src/api.ts'
import { changeSettings, preview, type Queue, withDiscard } from '../api/actions.ts'
import { settingsQuery } from '../api/queries.ts'
import { channelPath } from '../lib/routes.ts'
import {
  changeOf,
  type Edits,
  type MergedSetting,
  mergeSettings,
  SET_HERE,
  settingsCommands,
} from '../lib/settings.ts'
import { useConfirm } from '../state/confirm.tsx'
import { useMay } from '../state/session.tsx'
import { useChange } from '../state/use-change.ts'
import { Command } from './actions/command.tsx'
import { UnsupportedNodes } from './cluster/features.tsx'
import { OutcomeView } from './actions/outcome.tsx'
import styles from './settings.module.css'
import { QueryResult, Link, Warnings } from './ui.tsx'

const NO_EDITS: Edits = {}

export function SettingsView({ queue, isQueue = false }: Omit<SettingsFormProps, 'settings'>) {
  const settings = useQuery(settingsQuery(queue))
  return (
    <>
      <UnsupportedNodes topic={queue.topic} feature="settings" />
      <QueryResult query={settings}>
        {(data) => <SettingsForm queue={queue} isQueue={isQueue} settings={data} />}
      </QueryResult>
    </>
  )
}

interface SettingsFormProps {
  readonly queue: Queue
  readonly isQueue?: boolean
  readonly settings: Settings
}

function SettingsForm({ queue, isQueue, settings }: SettingsFormProps) {
  const mayChange = useMay('operator')
  const [edits, setEdits] = useState(NO_EDITS)
  const count = Object.keys(edits).length
  const confirmAction = useConfirm()
  const keepUnlessSaved = ({ status }: Outcome): void => {
    if (status === 'done' || status === 'unchanged') setEdits(NO_EDITS)
  }
  const saving = useChange(keepUnlessSaved)
  const checking = useMutation({ mutationFn: preview })
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    const change = changeSettings(queue, changeOf(edits))
    saving.reset()
    // This callback is not called after Undo, or if the user has left the form.
    checking.mutate(change, {
      onSuccess({ effect, final }) {
        const onDone = keepUnlessSaved
        if (effect === 'loss') {
          const title = 'Save, and discard what is stored?'
          confirmAction({ title, verb: 'Save and discard', change: withDiscard(change), onDone })
        } else if (final) {
          confirmAction({ title: 'Save, and make the keys final?', verb: 'Save', change, onDone })
        } else {
          saving.send(change)
        }
      },
    })
  }
  const merged = mergeSettings(settings.rows, settings.nodes)
  const groups = [
    { title: 'Topic settings', rows: merged.filter((row) => !row.of_channels) },
    {
      title:
        queue.channel === undefined
          ? 'Defaults for its channels'
          : `${isQueue ? 'Queue' : 'Channel'} settings`,
      rows: merged.filter((row) => row.of_channels),
    },
  ].filter(({ rows }) => rows.length > 0)
  const edit = (row: MergedSetting, text: string | undefined): void => {
    const { [row.name]: _old, ...rest } = edits
    const isAsBefore = text === undefined || (text === row.own && row.effective.length === 1)
    setEdits(isAsBefore ? rest : { ...rest, [row.name]: text })
  }
  const damaged = settings.nodes.filter((node) => node.damaged).map(({ node }) => node)
  return (
    <>
      <Warnings message={settings.message} />
      {damaged.length === 0 ? undefined : (
        <Notice tone="bad">
          The settings file is damaged on {damaged.join(', ')}. All history is kept, and ttl,
          max_depth and dedupe_by are suspended. To repair it, review the topic's settings and save
          a value for retain_for.
        </Notice>
      )}
      <form onSubmit={submit} className={styles['form']}>
        {groups.map(({ title, rows }) => (
          <Panel key={title} title={title}>
            <ul className={styles['rows']}>
              {rows.map((row) => (
                <Setting
                  key={row.name}
                  topic={queue.topic}
                  row={row}
                  text={edits[row.name]}
                  onEdit={mayChange ? (text) => edit(row, text) : undefined}
                />
              ))}
            </ul>
          </Panel>
        ))}
        {count === 0 ? undefined : (
          <div className={styles['bar']}>
            <Button type="submit" kind="primary" disabled={saving.isPending || checking.isPending}>
              Save {plural(count, 'change')}
            </Button>
            <Button
              disabled={saving.isPending}
              onClick={() => {
                checking.reset()
                setEdits(NO_EDITS)
              }}
            >
              Undo
            </Button>
            <Command lines={settingsCommands(queue, edits)} />
          </div>
        )}
      </form>
      <OutcomeView of={checking.isError ? { error: checking.error } : saving} />
    </>
  )
}

interface SettingProps {
  readonly topic: string
  readonly row: MergedSetting
  /** The edited value; undefined if unchanged. */
  readonly text: string | undefined
  /** Undefined if the user may not edit. */
  readonly onEdit: ((text: string | undefined) => void) | undefined
}

function Setting({ topic, row, text, onEdit }: SettingProps) {
  const { name, doc, allowed, effective, ofChannels } = row
  const isSet = effective.some(({ source }) => source === SET_HERE)
  return (
    <li className={styles['setting']} data-changed={text !== undefined || undefined}>
      <div>
        <code className={styles['name']}>{name}</code>
        <p className={styles['doc']}>{doc}</p>
        {ofChannels.map(({ channel, value }) => (
          <p key={channel} className={styles['doc']}>
            <Link to={`${channelPath(topic, channel)}?view=settings`}>{channel}</Link> has {value}
          </p>
        ))}
      </div>
      <div className={styles['values']}>
        {effective.map(({ value, source, nodes }) => (
          <div key={`${source} ${value}`} className={styles['value']}>
            <code>{value || '–'}</code>
            <Badge tone={source === SET_HERE ? 'good' : 'plain'}>{source}</Badge>
            {effective.length === 1 ? undefined : (
              <Badge tone="warn">only on {nodes.join(', ')}</Badge>
            )}
          </div>
        ))}
      </div>
      {onEdit === undefined ? undefined : (
        <div className={styles['edit']}>
          <Control row={row} text={text} onEdit={onEdit} />
          {isSet && text !== '' ? (
            <Button kind="quiet" aria-label={`Reset ${name}`} onClick={() => onEdit('')}>
              Reset
            </Button>
          ) : undefined}
          <p className={styles['doc']}>{text === '' ? 'The override will be removed.' : allowed}</p>
        </div>
      )}
    </li>
  )
}

interface ControlProps {
  readonly row: MergedSetting
  readonly text: string | undefined
  readonly onEdit: (text: string | undefined) => void
}

function Control({ row: { name, own, choices }, text, onEdit }: ControlProps) {
  const value = text ?? own
  if (choices === undefined) {
    return (
      <TextInput
        isMono
        aria-label={`New value of ${name}`}
        placeholder="not set here"
        value={value}
        onText={onEdit}
      />
    )
  }
  return (
    <select
      className={monoInputClass}
      aria-label={`New value of ${name}`}
      value={value}
      onChange={(event) => onEdit(event.target.value)}
    >
      <option value="">not set here</option>
      {choices.map((choice) => (
        <option key={choice}>{choice}</option>
      ))}
    </select>
  )
}
