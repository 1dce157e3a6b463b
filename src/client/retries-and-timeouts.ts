// The client's retries, times and limits. This file imports nothing, so bundlers replace each name with its number.

/** The pause after a failed request is this, doubled for each failure in a row. So the first one is 0.5 s. */
export const BACKOFF_MS = 250;
/** The longest such pause. */
export const BACKOFF_MAX_MS = 30_000;

/** By default, a request fails if the agent is silent for this long. */
export const SILENCE_MS = 20_000;
/** The same for a call with the program's own signal, which usually ends it first. Node has this limit too. */
export const SIGNAL_SILENCE_MS = 300_000;
/** Silence is timed in this many parts, so that a program that stalls loses only one of them. */
export const SILENCE_PARTS = 4;
/** A refused request is repeated this often if the token has changed. A blocking query may outlast several tokens. */
export const ROTATIONS_MAX = 8;
/** An upload gets the time that it takes at this speed on top. */
export const UPLOAD_BYTES_PER_MS = 4;
/**
 * After this long without a request, a NAT may have forgotten the connections in the pool. Node also closes an idle
 * connection after this time.
 */
export const POOL_IDLE_MS = 4_000;
/** Less than the minute after which load balancers close an idle connection, or repeat a silent request. */
export const BALANCER_MS = 50_000;
/** On Bun, a pool of connections from before a pause is emptied once this many requests have avoided it. */
export const POOL_AVOIDED_MAX = 4;
/** Emptying it takes at most this many rounds, so that a slow agent gets its pool back. */
export const POOL_ROUNDS_MAX = 3;

/** How many requests of each kind a process sends to one agent at a time. */
export const LANE_SIZES = { calls: 16, background: 16, renewals: 8, blocking: 32, polls: 6 } as const;
/** A distant agent gets as many requests of a kind at a time as it takes to reach this rate. */
export const DISTANT_CALLS_PER_SECOND = 1_000;
/** It gets at most this many. */
export const DISTANT_CALLS_MAX = 96;
/** Its distance counts as known after this many replies. The first ones include handshakes. */
export const DISTANCE_REPLIES = 32;
/** In a lane's queue, the oldest request gets its turn after this many newer ones have overtaken it. */
export const OVERTAKES_MAX = 7;
/** The connection of an aborted request counts for this much longer. */
export const CLOSING_MS = 50;
/** At most this many requests wait in each lane. */
export const QUEUE_MAX = 100_000;
/** A small heap lowers that number to one for this many of its bytes. A call that waits needs about 4,800. */
export const HEAP_BYTES_PER_CALL = 7_000;
/** The heap is looked at whenever a queue's length is a multiple of this. */
export const QUEUE_STEP = 2_000;
/**
 * Requests that have had no answer for this long, as from the leader, stop holding up those that another party answers.
 */
export const STALL_MS = 1_000;
/** Those that wait behind them look this often in all, however many they are. */
export const LOOKS_PER_MS = 10;
/** A request that takes this long no longer holds up its lane. */
export const LEASE_MS = 10_000;
/** A blocking query polls this often while it waits for its turn. Many of them slow down: see `REREAD_EACH_MS`. */
export const POLL_MIN_MS = 1_000;
/** A queue that moves extends the time limit of a replica's first read, or of a request for a lock, up to this. */
export const QUEUED_MS_MAX = 60_000;
/** A timeout names a refusal by a full agent that is at most this old. Refused requests ask about once a second. */
export const FULL_MS = 3_000;
/** The clients of a process share at most this many values: two for each address. */
export const SHARED_MAX = 2_000;

/** By default, a replica waits this long for a silent server. */
export const LOOKUP_MS = 5_000;
/** Beyond that time, it waits for an answer that is arriving until the transfer has broken more often than this. */
export const BREAKS_MAX = 2;
/** How long a replica's blocking query waits, give or take 10%. */
export const WAIT_MS = 60_000;
/** A grace period for its reply, after the wait and the 1/16 jitter that Consul adds. */
export const WAIT_GRACE_MS = 10_000;
/** The longest that such a query can take. */
export const WAIT_MAX_MS = 80_125;
/** Keys whose values have this many characters in all block on their names. A change then takes one more request. */
export const LARGE_KEYS_CHARS = 32_768;
/** A server that has not heard from the leader for this long may be cut off. */
export const CUT_OFF_MS = 1_000;
/** The least time between a replica's blocking queries, for values that change constantly. */
export const INTERVAL_MS = 100;
/** How often an unchanged answer is rewritten to storage, to keep its timestamp current. */
export const KEEP_MS = 60_000;
/** How often a request looks whether the refresh of another request has ended. */
export const JOIN_MS = 5;
/** At the edge, a refresh shows this often that its request still runs. */
export const PULSE_MS = 20;
/** A request that waits for another's refresh takes over after this many looks without that pulse. */
export const PULSE_LOST_POLLS = 20;
/** A refresh whose pulse has stopped for this long counts as dropped. */
export const PULSE_LOST_MS = 1_000;
/** During an outage, a feed whose callers have nothing to use asks this often. So does a process with `addresses`. */
export const ASK_AGAIN_MS = 500;
/** A feed without a value asks this often while the agent refuses it. */
export const REFUSED_AGAIN_MS = 5_000;
/** How often the client asks whether an empty tree is still hidden, if the answers do not say so. */
export const RIGHTS_MS = 60_000;
/** A client runs this many watches. Further feeds refresh when they are read. */
export const WATCHES_MAX = 2_048;
/** The same with a program's own `watchSource`, which may need a connection for each. */
export const OTHER_WATCHES_MAX = 150;
/** A watch is idle when nobody has used it for this long. */
export const IDLE_MS = 60_000;
/** Idle watches that hold the process disconnect for this long. */
export const EXIT_GAP_MS = 100;
/** How often a process looks at its watches. */
export const TICK_MS = 5_000;
/** If it has not looked for this long, the process was frozen. */
export const FROZEN_MS = 7_000;
/** If the wall clock gains more than this on the monotonic one, the machine was suspended. */
export const SUSPENDED_MS = 1_000;
/** After a gap such as a freeze, `ready` waits this long for the watch to catch up. */
export const CATCH_UP_MS = 1_000;
/** A wait for a key's deadline reads the clock this often, because that may jump, and timers end at 24 days. */
export const DEADLINE_CHECK_MS = 30_000;
/** A watch keeps this many answers for a slow reader. */
export const BACKLOG_MAX = 64;
/** A client holds this many feeds itself. It is below `WATCHES_MAX`, so keys that are read once leave room. */
export const FEEDS_MAX = 1_024;
/** One request refreshes at most this many feeds. */
export const BATCH_MAX = 32;
/** Their encoded paths are at most this long in all, so that proxies take the URL. */
export const BATCH_CHARS_MAX = 6_000;
/** After such a request fails, or an answer does not fit in it, feeds refresh alone for this long. */
export const BATCH_PAUSE_MS = 60_000;
/** A server that does not know such requests is asked again after this time, since Proconsul may have replaced it. */
export const BATCH_UNKNOWN_MS = 3_600_000;

/** `watch` retries after 5 s, 20 s, 45 s and so on. It also polls this often if a query does not block. */
export const WATCH_RETRY_MS = 5_000;
/** The longest pause between those retries. */
export const WATCH_RETRY_MAX_MS = 180_000;
/** A query that returns an unchanged index faster than this did not block. */
export const HELD_MS = 500;

/** The server sends a message about every 25 s. A stream that is silent for this long is dropped. */
export const SILENT_MS = 60_000;
/** If the first message takes longer than this, assume that a proxy is buffering the stream. */
export const FIRST_MS = 4_000;
/** A compressed frame may unpack to this size. An agent splits what has more than about 11 MiB. */
export const FRAME_BYTES_MAX = 67_108_864;
/** A stream that ends cleanly is resumed at once. If it ends again within this time, that is a failure. */
export const RESUMED_MS = 1_000;
/** A stream gives way to long polling after this many consecutive 5xx or 429 replies. */
export const REFUSALS_MAX = 3;
/** Watches that poll try a stream again after this time, which doubles with each refusal. */
export const STREAM_AGAIN_MS = 60_000;
/** The longest time until the client tries a refused feature again: streams, or idempotency keys. */
export const FEATURE_AGAIN_MAX_MS = 600_000;
/** A stream carries at most this many watches. */
export const STREAM_WATCHES_MAX = 256;
/** A stream of up to this many is cheap to open again, and its URL is short. */
export const SMALL_STREAM_WATCHES = 16;
/** Their encoded names are at most this long in all. */
export const STREAM_CHARS_MAX = 26_000;
/** New watches take over a stream that has up to this many times as many. */
export const MERGE_FACTOR = 4;

/** All watches of a process hold at most this many connections to one agent. */
export const CONNECTIONS_MAX = 40;
/** The blocking queries of watches with `background: true` may go up to this many. */
export const PINNED_CONNECTIONS_MAX = 150;
/** A folder's blocking query gets one only while fewer than this are open, which leaves some for services. */
export const FOLDER_CONNECTIONS_MAX = 32;
/** A key's blocking query gets a connection only while fewer than this are open. */
export const KEY_CONNECTIONS_MAX = 24;
/** With more watches without a connection than this, idle ones give way. */
export const REREADERS_MAX = 256;
/** A watch without a connection reads this often. */
export const REREAD_MS = 5_000;
/** If its folder keeps changing, it reads this often. This must exceed `HELD_MS`. */
export const REREAD_MIN_MS = 600;
/** Many such watches slow down, until they send one read in this time. */
export const REREAD_EACH_MS = 10;

/** By default, `discover` repeats a call to a service this often. */
export const RETRIES = 2;
/** By default, each attempt waits this long for the response headers. */
export const CALL_MS = 30_000;
/** Each call to a service, or with `addresses`, earns this share of a retry. */
export const BUDGET_SHARE = 0.2;
/** At most this many retries accumulate. */
export const BUDGET_MAX = 10;
/** The pause before an instance is tried again. It doubles with each attempt. */
export const PAUSE_MS = 50;
/** It stops doubling after this many attempts. */
export const DOUBLINGS_MAX = 4;
/** By default, a call passes over at most this many unreachable instances. */
export const PASSED_OVER_MAX = 5;
/** A body of unknown length that has not ended this long after its first piece is streamed. */
export const READ_AHEAD_MS = 100;
/** From this status on, those of `GATEWAY_STATUSES` stand for a connection that failed. */
export const UNREACHABLE_STATUS = 521;
/** Calls avoid an unreachable instance for this long, plus the time for which it has been unreachable. */
export const DOWN_MS = 1_000;
/** The longest such pause. */
export const DOWN_MAX_MS = 10_000;
/** The pause for a request that could not be sent again. By then, the usual checks have noticed a dead instance. */
export const DOWN_RISKY_MS = 20_000;
/** While no instance is reachable, their list is read this often. */
export const RENEW_MS = 1_000;
/** For this long after an outage, an empty list may only mean that the heartbeats have not arrived yet. */
export const FORMER_MS = 15_000;
/** The default of `freshMs`. A drain waits for it. */
export const FRESH_MS = 5_000;

/** The pause after a failed heartbeat, or a failed request for a lock. */
export const RENEW_RETRY_MS = 1_000;
/** A heartbeat, renewal or release without an answer for this long is sent again, since its connection may be dead. */
export const ANSWER_MS = 5_000;
/** How long `register` waits for a silent agent before it starts anyway. */
export const START_MS = 2_000;
/** How long `release` keeps trying during an outage. */
export const RELEASE_MS = 3_000;
/** The holder of a lost lock has this long to release it. Then its session is ended, and the lock delay applies. */
export const LET_GO_MS = 1_000;
/** How long `close` waits for a leader's function to end. */
export const CLOSE_MS = 10_000;
/** A session's lock delay, unless it asks for a longer one. */
export const LOCK_DELAY_MS = 15_000;
/** The longest lock delay that servers grant. */
export const LOCK_DELAY_MAX_MS = 60_000;
/** How long a blocking read watches a lock that is held. It is shorter than the timeouts of common `fetch`es. */
export const MONITOR_WAIT_MS = 120_000;
/** How long a blocking read waits for a lock. */
export const LOCK_WAIT_MS = 15_000;
/** A request for a lock gets this long although `tryForMs` is over. */
export const LAST_TRY_MS = 2_000;
/** After a stop, a request for a session runs on for this long, so that the session can be destroyed. */
export const LAST_REPLY_MS = 1_000;
/** Servers add a new agent's node to the catalog within this time. After it, they are those of another datacenter. */
export const NODE_KNOWN_MS = 120_000;
/** The pause when a lock delay keeps us from taking a free key. */
export const LOCK_DELAY_RETRY_MS = 5_000;
/** The least `takeoverMs`. The most is the longest lock delay. */
export const TAKEOVER_MIN_MS = 2_000;
/** The TTL's share of `takeoverMs`. The servers add a ninth to it, and the rest is for the next holder's requests. */
export const TAKEOVER_TTL_SHARE = 0.8;
/** With `takeoverMs`, the pause after a failed renewal or a refused lock, and the shortest suspension that counts. */
export const TAKEOVER_STEP_MS = 200;
/** How often `update` tries its check-and-set. */
export const UPDATE_ATTEMPTS = 100;
/** The longest pause between those attempts. */
export const UPDATE_PAUSE_MAX_MS = 2_000;
/** An `update` holds up the next one of its key for at most this long. */
export const UPDATE_TURN_MS = 3_000;
/** A gateway could not reach the service. In a Worker, the last four stand for a connection that failed. */
export const GATEWAY_STATUSES: readonly number[] = [502, 503, 504, 521, 523, 525, 526];

/** With `addresses`, this much silence starts another attempt. It doubles once every address has one. */
export const HEDGE_MS = 1_000;
/** An upload gets the time that it takes at this speed on top. */
export const HEDGE_BYTES_PER_MS = 128;
/** An address or a connection that has owed a reply for this long, and has sent none, counts as dead. */
export const OWED_MS = 2_000;
/** After this long without a reply, an address's idle connections may be dead. */
export const SWEEP_AFTER_MS = 3_000;
/**
 * A call that does not wait out an outage makes this many more attempts than there are addresses. So does a write whose
 * time the store refuses, before it goes without a key.
 */
export const SPARE_ATTEMPTS = 2;
/** A call that is refused by another cluster is repeated this often at once, to reach a balancer's other backends. */
export const MISDIRECTED_MAX = 8;
/** An address that has refused an idempotency key gets plain writes for this long. */
export const KEYLESS_MS = 10_000;
/** With `address`, a process sends this many keys in a header before it looks for the strict form. */
export const HEADER_KEYS_MAX = 8;
/** It uses that form for bodies up to this size. */
export const STRICT_BYTES_MAX = 65_536;
/** A key that has been idle for this long is dropped, since the process may have been cloned meanwhile. */
export const SLOT_IDLE_MS = 10_000;
/** A clock that differs from the servers' by more than this is wrong. They refuse a write from 15 s ahead. */
export const SKEW_MS = 10_000;
