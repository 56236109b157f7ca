/*
 * RPC queues and the gate: one instance, three hosts, three failures.
 *
 * A failed host is fenced at once. Anybody may power it on at any time, so only its gate delays nova-compute. A
 * supervisor has no memory here, and its steps interleave with all others, which covers failovers.
 *
 * Harm:
 *   lost_disk       nova-compute starts while an evacuation from its host has not arrived
 *   stale_request   a host executes a user's request for an instance that has left
 *   double_rebuild  a host has the instance's rebuild while another one is requested
 *
 * Not harm: a host reads an old rebuild while the instance has no task. Nova puts the instance in error, and
 * a supervisor resets it. results.txt explains the options.
 */

#define HOSTS 3
#define FAILURES 3

/* What Nova shows of the last rebuild that was requested of a host. */
#define NOTHING 0
#define ACCEPTED 1
#define BEGUN 2

/* The phases of a host's record. */
#define NO_RECORD 0
#define EVACUATING 1
#define EVACUATED 2
#define RELEASING 3
#define RELEASED 4

typedef Host {
    bool stopped;       /* its nova-compute does not run */
    bool building;      /* its nova-compute is rebuilding the instance */
    bool connection;    /* the broker keeps its dead connection, which holds all messages from a purge */
    bool queuedRequest; /* the queue holds a user's request */
    bool queuedRebuild;
    bool unsent;        /* the conductor has yet to cast a rebuild to it */

    byte rebuild;       /* the next three are in Nova's database */
    bool pendingAction; /* no nova-compute has begun a user's request to it */
    bool openRecord;    /* an evacuation from it awaits its nova-compute */

    byte phase;         /* the rest is nova-evac's record */
    bool purged;
    bool admitted
};

Host host[HOSTS];
byte home;              /* where Nova has the instance */
bool rebuilding;        /* the instance's task */
byte target;            /* the destination of the latest evacuation */
bool decided;           /* an owner is about to request an evacuation */
byte failures;

#define require(condition, harm) if :: !(condition) -> printf(harm); assert(false) :: else -> skip fi
#define all(P) (P(0) && P(1) && P(2))

#if defined NO_GATE
#define gateOpen(h) true
#define gateKeeps(h) false
#elif defined OLDER_GATE
#define gateOpen(h) (host[h].phase >= EVACUATED)
#define gateKeeps(h) false
#else
#define gateOpen(h) (host[h].phase == RELEASED)
#define gateKeeps(h) (host[h].stopped && host[h].phase <= EVACUATED && !host[h].admitted)
#endif

/* Whether a release may give up waiting for the confirmation of a purge. */
#ifdef RELIABLE_BROKER
#define mayFail false
#else
#define mayFail true
#endif

#ifdef NO_CONFIRMATION
#define confirmed(h) true
#else
#define confirmed(h) (!host[h].connection)
#endif

#ifdef NO_STOPPED_CHECK
#define purgeable(h) (host[h].phase != NO_RECORD)
#else
#define purgeable(h) host[h].stopped
#endif

#ifdef NO_SENT_CHECK
#define sent(h) true
#else
#define sent(h) (!host[h].unsent)
#endif

/* A host cannot take a rebuild if it has none, or if its gate keeps it until the instance has moved. */
#ifdef NO_RETRY_WAIT
#define cannotTake(h) (host[h].rebuild == NOTHING || host[h].stopped)
#else
#define cannotTake(h) (host[h].rebuild == NOTHING || host[h].rebuild == ACCEPTED && sent(h) && gateKeeps(h))
#endif

#ifdef NO_PENDING_CHECK
#define awaitsPurge(h) false
#else
#define awaitsPurge(h) (host[h].pendingAction && home != h && !host[h].purged)
#endif

/* Under admit, a release waits only for a retry that is in progress. */
#if defined NO_ADMIT_WAIT
#define retrying(h) false
#elif defined SLOW_REQUEST
#define retrying(h) (rebuilding && target != h)
#else
#define retrying(h) (rebuilding && target != h || decided)
#endif
#ifdef NO_REBUILD_CHECK
#define hasToMove false
#else
#define hasToMove (host[home].phase == EVACUATING)
#endif
#define awaitsRebuild(h) (host[h].rebuild == ACCEPTED && (host[h].admitted -> retrying(h) : hasToMove))

#ifdef NO_LAST_PURGE
#define purgesAtRelease false
#else
#define purgesAtRelease true
#endif

#define idle(h) (!host[h].building)
#define inService(h) (host[h].phase == NO_RECORD)

inline purgeQueue(h) {
    host[h].queuedRequest = host[h].queuedRequest && host[h].connection;
    host[h].queuedRebuild = host[h].queuedRebuild && host[h].connection;
    printf("the queue of %d is purged\n", h)
}

/* The machine, its nova-compute, and those who send to its queue. */
proctype compute(byte h) {
end:
    do
    :: d_step {
        !host[h].stopped && failures < FAILURES ->
        failures++;
        host[h].stopped = true;
        host[h].connection = true;
        host[h].building = false;
        host[h].rebuild = (host[h].rebuild == BEGUN -> NOTHING : host[h].rebuild);
        host[h].phase = EVACUATING;
        host[h].purged = false;
        host[h].admitted = false;
        printf("%d fails, and is fenced\n", h)
    }
    :: d_step {
        host[h].connection ->
        host[h].connection = false;
        printf("the dead connection of %d ends\n", h)
    }
    :: d_step {
        host[h].stopped && home == h && !rebuilding && !host[h].pendingAction ->
        host[h].pendingAction = true;
        host[h].queuedRequest = true;
        printf("a user sends a request to %d\n", h)
    }
    :: d_step {
        host[h].unsent ->
        host[h].unsent = false;
        host[h].queuedRebuild = true;
        printf("the conductor casts a rebuild to %d\n", h)
    }
    :: d_step {
        host[h].stopped && gateOpen(h) ->
        printf("nova-compute starts on %d\n", h);
        require(!host[h].openRecord || home != h, "RESULT lost_disk\n");
        require(!host[h].queuedRequest || home == h, "RESULT stale_request\n");
        host[h].stopped = false;
        host[h].connection = false;
        host[h].openRecord = false;
        host[h].queuedRequest = false;
        host[h].pendingAction = false
    }
    :: d_step {
        !host[h].stopped && host[h].queuedRebuild ->
        printf("%d reads a rebuild\n", h);
        require(!rebuilding || target == h, "RESULT double_rebuild\n");
        host[h].queuedRebuild = false;
        host[h].building = rebuilding
    }
    :: d_step {
        host[h].building && host[h].rebuild == ACCEPTED ->
        host[h].rebuild = BEGUN
    }
    :: d_step {
        host[h].building ->
        host[h].building = false;
        host[h].rebuild = NOTHING;
        home = h;
        rebuilding = false;
        printf("the instance arrives on %d\n", h)
    }
    od
}

/* What supervisors and operators do about one host. */
proctype supervisor(byte h) {
end:
    do
    :: d_step { /* again and again */
        host[h].stopped && (host[h].queuedRequest || host[h].queuedRebuild) && !host[h].connection ->
        purgeQueue(h)
    }
    :: d_step { /* no purge delays the evacuation */
        home == h && host[h].phase == EVACUATING && host[h].stopped && !decided && all(cannotTake) ->
        decided = true;
        printf("an owner decides to evacuate %d\n", h)
    }
    :: d_step {
        decided && inService(h) && host[h].rebuild == NOTHING && !host[h].unsent ->
        printf("Nova accepts the evacuation, and chooses %d\n", h);
        require(all(idle), "RESULT double_rebuild\n");
        decided = false;
        rebuilding = true;
        target = h;
        host[home].openRecord = true;
        host[h].rebuild = ACCEPTED;
        host[h].unsent = true
    }
    :: d_step { /* before a retry */
        host[h].rebuild == ACCEPTED && sent(h) && purgeable(h) && confirmed(h) ->
        purgeQueue(h);
        host[h].rebuild = NOTHING
    }
    :: d_step { /* the long wait, after which a running host has read whatever reached it */
        host[h].rebuild == ACCEPTED && inService(h) && !host[h].unsent && !host[h].queuedRebuild && idle(h) ->
        host[h].rebuild = NOTHING
    }
    :: d_step { /* a rule or admit may leave the instance on the host, unless it is on its way */
        host[h].phase == EVACUATING && !(home == h && (host[h].openRecord || decided)) ->
        host[h].phase = EVACUATED;
        printf("the evacuation of %d ends\n", h)
    }
    :: d_step {
        host[h].stopped && host[h].phase <= EVACUATED && !host[h].admitted ->
        host[h].admitted = true;
        printf("an operator admits %d\n", h)
    }
    :: d_step {
        host[h].stopped && host[h].phase == EVACUATED && awaitsPurge(h) && !host[h].connection ->
        purgeQueue(h);
        host[h].purged = true;
        printf("an operator confirms that the queue of %d is empty\n", h)
    }
    :: d_step {
        host[h].stopped && host[h].phase == EVACUATED && !awaitsRebuild(h) ->
        host[h].phase = RELEASING
    }
    :: d_step {
        host[h].phase == RELEASING ->
        host[h].phase = EVACUATED
    }
    :: atomic {
        host[h].stopped && host[h].phase == RELEASING && (confirmed(h) || mayFail && !awaitsPurge(h)) ->
        if
        :: confirmed(h) && purgesAtRelease -> purgeQueue(h)
        :: confirmed(h) && !purgesAtRelease
        :: mayFail && !awaitsPurge(h)
        fi;
        host[h].phase = RELEASED;
        printf("%d is released\n", h)
    }
    :: d_step {
        !host[h].stopped && host[h].phase >= EVACUATED ->
        host[h].phase = NO_RECORD;
        host[h].purged = false;
        host[h].admitted = false;
        printf("%d returns to service\n", h);
#ifdef WITNESS
        require(!(failures == FAILURES && home != 0 && !rebuilding && all(inService)), "RESULT recovered\n")
#endif
    }
    od
}

init {
    byte h;
    atomic {
        for (h : 0 .. HOSTS - 1) {
            run compute(h);
            run supervisor(h)
        }
    }
}
