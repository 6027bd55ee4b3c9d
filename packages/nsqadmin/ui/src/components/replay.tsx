// A channel gets messages again, or a new one begins in the past.

import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { Button, Field, inputClass, Notice, Panel, Row } from '@tsq/ui'
import { formatDate, plural } from '@tsq/ui/format'

import { createQueue, seek } from '../api/actions.ts'
import { topicDetailQuery } from '../api/queries.ts'
import { channelPath } from '../lib/routes.ts'
import { commandLine } from '../lib/settings.ts'
import { Command } from './command.tsx'
import { NotEverywhere } from './features.tsx'
import { Outcome } from './outcome.tsx'
import { type Found, PlaceForm } from './place-form.tsx'
import { Link } from './ui.tsx'

interface ReplayProps {
  readonly topic: string
  readonly channel: string
}

export function Replay({ topic, channel }: ReplayProps) {
  const queries = useQueryClient()
  const going = useMutation({
    mutationFn: (to: string) => seek({ topic, channel, to }),
    onSettled: () =>
      queries.invalidateQueries({ predicate: (query) => query.meta?.['live'] === true }),
  })
  return (
    <Panel title={`Deliver to ${channel} again`}>
      <NotEverywhere topic={topic} feature="replay" />
      <p>
        The channel goes to this place, as if it had been made there. Other channels are not
        touched. There is as much history as the topic's <code>retain_for</code> has kept.
      </p>
      <PlaceForm queue={{ topic, channel }}>
        {(found) => (
          <>
            <Skipped topic={topic} channel={channel} found={found} />
            <Row>
              <Button
                kind="primary"
                disabled={found === undefined || going.isPending}
                onClick={() => going.mutate(found!.place)}
              >
                {found === undefined ? 'Replay' : `Replay ${plural(found.messages, 'message')}`}
              </Button>
              {found === undefined ? undefined : (
                <Command
                  lines={[commandLine(['tsq', 'channel', 'seek', topic, channel, found.place])]}
                />
              )}
            </Row>
          </>
        )}
      </PlaceForm>
      <Outcome
        of={going}
        done={(messages) => `Done. ${plural(messages, 'message')} on the way to ${channel}.`}
      />
    </Panel>
  )
}

interface SkippedProps extends ReplayProps {
  readonly found: Found | undefined
}

/** A channel that lags may go forward: what it would lose is said before. */
function Skipped({ topic, channel, found }: SkippedProps) {
  const { data } = useQuery(topicDetailQuery(topic))
  const lag = data?.channels.find((one) => one.channel === channel)?.lag
  if (data === undefined || !lag?.oldest_ms || !found?.at) return undefined
  const oldest = data.sampled_at - lag.oldest_ms
  if (oldest >= found.at) return undefined
  return (
    <Notice tone="warn">
      {channel} still has messages to deliver from {formatDate(oldest)} on. Those from before{' '}
      {formatDate(found.at)} will be skipped.
    </Notice>
  )
}

interface NewChannelProps {
  readonly topic: string
}

export function NewChannel({ topic }: NewChannelProps) {
  const queries = useQueryClient()
  const [name, setName] = useState('')
  const creating = useMutation({
    mutationFn: ({ channel, from }: { readonly channel: string; readonly from: string }) =>
      createQueue({ topic, channel }, from),
    onSettled: () =>
      queries.invalidateQueries({ predicate: (query) => query.meta?.['live'] === true }),
  })
  const channel = name.trim()
  return (
    <Panel title="New channel that begins in the past">
      <NotEverywhere topic={topic} feature="replay" />
      <Field label="Name of the channel">
        <input
          className={inputClass}
          value={name}
          onChange={(event) => setName(event.target.value)}
          autoComplete="off"
          spellCheck={false}
        />
      </Field>
      <PlaceForm queue={{ topic }}>
        {(found) => (
          <Row>
            <Button
              kind="primary"
              disabled={found === undefined || channel === '' || creating.isPending}
              onClick={() => creating.mutate({ channel, from: found!.place })}
            >
              {found === undefined
                ? 'Create channel'
                : `Create channel with ${plural(found.messages, 'message')}`}
            </Button>
            {found === undefined || channel === '' ? undefined : (
              <Command
                lines={[commandLine(['tsq', 'channel', 'create', topic, channel, found.place])]}
              />
            )}
          </Row>
        )}
      </PlaceForm>
      <Outcome
        of={creating}
        done={(messages) => `Created, with ${plural(messages, 'message')} to deliver.`}
      />
      {creating.isSuccess ? (
        <Link to={channelPath(topic, creating.variables.channel)}>
          To {creating.variables.channel}
        </Link>
      ) : undefined}
    </Panel>
  )
}
