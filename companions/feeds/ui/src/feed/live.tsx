import { useQueryClient } from '@tanstack/react-query'
import { useEffect, useState } from 'react'

import type { LiveEvent } from '../../../src/demo/api.ts'
import styles from '../app.module.css'
import { feedQuery } from '../queries.ts'

/** Shows the latest realtime event of a user's timeline and notifications, and reloads the feed for it. */
export function Live({ person }: { readonly person: string }) {
  const queries = useQueryClient()
  const [event, setEvent] = useState<LiveEvent>()
  useEffect(() => {
    const source = new EventSource(`/api/live/${person}`)
    source.addEventListener('message', ({ data }: MessageEvent<string>) => {
      setEvent(JSON.parse(data) as LiveEvent)
      void queries.invalidateQueries(
        { queryKey: feedQuery(person).queryKey },
        { cancelRefetch: false },
      )
    })
    return () => source.close()
  }, [person, queries])
  return (
    <p className={styles['note']}>
      Live: {event === undefined ? 'waiting for activity…' : sentence(event, person)}
    </p>
  )
}

function sentence({ actor, verb }: LiveEvent, person: string): string {
  if (verb === 'post') return `${actor} posted.`
  return `${actor} ${verb === 'like' ? 'liked' : 'commented on'} a post by ${person}.`
}
