import { useMutation, useQueryClient } from '@tanstack/react-query'
import { type FormEvent, useState } from 'react'
import { Button, Field, inputClass, monoInputClass, Notice, Panel, Row, TextInput } from '@tsq/ui'

import type { ScheduleRow } from '../../../../src/api.ts'
import { setSchedule } from '../../api/actions.ts'
import { liveQueries } from '../../api/queries.ts'
import styles from '../messages/messages.module.css'
import { errorText } from '../ui.tsx'

interface ScheduleFormProps {
  /** Empty for a new one. */
  readonly schedule: Partial<ScheduleRow>
  readonly onClose: () => void
}

export function ScheduleForm({ schedule, onClose }: ScheduleFormProps) {
  const queries = useQueryClient()
  const [name, setName] = useState(schedule.name ?? '')
  const [topic, setTopic] = useState(schedule.topic ?? '')
  const [when, setWhen] = useState(schedule.cron ?? schedule.every ?? '')
  const [zone, setZone] = useState(schedule.zone ?? 'UTC')
  const [missed, setMissed] = useState(schedule.missed ?? 'once')
  const [maxMissed, setMaxMissed] = useState(schedule.max_missed ?? 100)
  const [body, setBody] = useState(schedule.body ?? '')
  const [key, setKey] = useState(schedule.key ?? '')
  const [id, setId] = useState(schedule.id ?? '')
  const isInterval = /^(\d[\d.]* ?[a-z]+ ?)+$/.test(when.trim())
  const saving = useMutation({
    mutationFn: () =>
      setSchedule(name.trim(), {
        topic: topic.trim(),
        body,
        missed,
        replace: schedule.name !== undefined,
        ...(key !== '' && { key }),
        ...(id !== '' && { id }),
        job_name: schedule.job_name,
        priority: schedule.priority,
        max_attempts: schedule.max_attempts,
        retry: schedule.retry,
        max_run_time: schedule.max_run_time,
        ...(isInterval ? { every: when.trim() } : { cron: when, zone }),
        ...(missed === 'all' && { max_missed: maxMissed }),
      }),
    onSuccess: () => queries.invalidateQueries(liveQueries()).then(onClose),
  })
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    saving.mutate()
  }
  const isComplete = [name, topic, when, body].every((text) => text.trim() !== '')
  return (
    <Panel title={schedule.name === undefined ? 'New schedule' : `Edit ${schedule.name}`}>
      <form onSubmit={submit} className={styles['form']}>
        <div className={styles['tools']}>
          {schedule.name === undefined ? (
            <Field label="Name">
              <TextInput value={name} onText={setName} />
            </Field>
          ) : undefined}
          <Field label="Topic">
            <TextInput value={topic} onText={setTopic} />
          </Field>
          <Field label="Cron pattern or interval">
            <TextInput isMono value={when} onText={setWhen} placeholder="0 2 * * * or 10m" />
          </Field>
          {isInterval ? undefined : (
            <Field label="Time zone">
              <TextInput value={zone} onText={setZone} />
            </Field>
          )}
          <Field label="Key (optional)">
            <TextInput value={key} onText={setKey} />
          </Field>
          <Field label="Skip while this id is pending">
            <TextInput value={id} onText={setId} placeholder="optional" />
          </Field>
          <Field label="Missed runs">
            <select
              className={inputClass}
              value={missed}
              onChange={(event) => setMissed(event.target.value)}
            >
              <option value="once">Publish the latest</option>
              <option value="skip">Skip them</option>
              <option value="all">Publish all</option>
            </select>
          </Field>
          {missed === 'all' ? (
            <Field label="At most">
              <input
                className={inputClass}
                type="number"
                min="1"
                required
                value={maxMissed}
                onChange={(event) => setMaxMissed(Number(event.target.value))}
              />
            </Field>
          ) : undefined}
        </div>
        <Field label="Body" hint="{{due}} and {{due_ms}} are replaced by the due time.">
          <textarea
            className={monoInputClass}
            rows={4}
            value={body}
            onChange={(event) => setBody(event.target.value)}
            spellCheck={false}
          />
        </Field>
        {saving.error === null ? undefined : <Notice tone="bad">{errorText(saving.error)}</Notice>}
        <Row>
          <Button type="submit" kind="primary" disabled={!isComplete || saving.isPending}>
            Save
          </Button>
          <Button onClick={onClose}>Cancel</Button>
        </Row>
      </form>
    </Panel>
  )
}
