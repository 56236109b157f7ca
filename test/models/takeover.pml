/*
 * Claims and takeovers: one fenced host with one instance, three owners, one rollback of the CIB to any earlier state,
 * and one more fencing. An owner may die at any step, and its last write of the marker may take effect later. After a
 * rollback, two owners may be alive.
 *
 * Harm:
 *   double_evacuation  Nova accepts two requests for the instance
 *
 * The in-flight window is assumed to outlast every request of another owner, and that owner's next read of the marker
 * and the record. results.txt explains the options.
 */

#define OWNERS 3

/* An owner's steps. Its number, from 1, is also its claim. */
#define UNBORN 0
#define CLAIMED 1
#define COMPARED 2
#define WRITING 3
#define WORKING 4
#define GONE 5

typedef Record {
    byte gen = 1;
    byte claim;
    bool owned;
    bool unconfirmed;
    bool isAnnounced /* only with SENT_BOUND: an owner has announced its request */
};

typedef Owner {
    byte step;
    byte gen;
    byte priorClaim; /* the claim that it replaced in the record */
    bool waits;      /* its in-flight window is open */
    bool inFlight;   /* Nova has yet to process its request */
    bool lateWrite   /* it died while it wrote the marker */
};

Record record, backup;
byte markerGen = 1, markerClaim;
Owner owner[OWNERS + 1];
byte claims;
bool hasBackup, rolledBack, fencedAgain;
bool evacuated; /* Nova shows an evacuation of the instance */

#define require(condition, harm) if :: !(condition) -> printf(harm); assert(false) :: else -> skip fi
#define others(P) ((me == 1 || P(1)) && (me == 2 || P(2)) && (me == 3 || P(3)))
#define alive(o) (owner[o].step != UNBORN && owner[o].step != GONE)

/* An operator's reason leaves the marker as it is, if it fits behind that reason. */
#if defined LONG_REASON || defined NO_MARKER
#define hasMarker false
#else
#define hasMarker true
#endif

#ifdef LONG_REASON
#define alwaysWaits true
#else
#define alwaysWaits false
#endif

/* Within a window, another live owner has either stopped, or replaced this owner's claim. */
#ifdef NO_SUPERSEDING
#define quiet(o) (!owner[o].inFlight)
#else
#define quiet(o) (!owner[o].inFlight && !alive(o))
#endif

#ifdef SENT_BOUND
#define hasAnnounced (holdsRecord && record.isAnnounced)
#else
#define hasAnnounced true
#endif

#if defined NO_WINDOW
#define afterFailover false
#elif defined SENT_BOUND
#define afterFailover (record.owned && record.isAnnounced)
#else
#define afterFailover record.owned
#endif

#define anotherClaim (markerClaim != 0 && markerClaim != me)

#if defined NO_COMPARISON
#define lostClaim false
#elif defined NO_OLDER_COMPARISON
#define lostClaim (anotherClaim && markerClaim != owner[me].priorClaim && markerGen == owner[me].gen)
#else
#define lostClaim (anotherClaim && markerClaim != owner[me].priorClaim)
#endif

#ifdef NO_SUPERSEDING
#define superseded false
#else
#define superseded (markerGen > owner[me].gen || markerGen == owner[me].gen && anotherClaim)
#endif

#define readsBack (!hasMarker || markerClaim == me)
#ifdef NO_READ_BACK
#define maySend (owner[me].step == WRITING || owner[me].step == WORKING && readsBack)
#else
#define maySend (owner[me].step == WORKING && readsBack)
#endif

#ifdef HOOK_OVERWRITES
#define hookWrites true
#else
#define hookWrites (markerClaim == 0 || markerClaim == record.claim)
#endif

/* Nova has no compare-and-swap. Two live owners are assumed not to be between reading and writing it at once. */
#ifdef RACING_CLAIMS
#define notWriting(o) true
#else
#define notWriting(o) (owner[o].step != COMPARED && owner[o].step != WRITING)
#endif

#ifdef NO_ROLLBACK
#define mayRollBack false
#else
#define mayRollBack true
#endif

inline copy(to, from) {
    to.gen = from.gen;
    to.claim = from.claim;
    to.owned = from.owned;
    to.unconfirmed = from.unconfirmed;
    to.isAnnounced = from.isAnnounced
}

inline writeMarker(newGen, newClaim) {
    if
    :: hasMarker -> markerGen = newGen; markerClaim = newClaim
    :: else -> skip
    fi
}

/* An owner updates the record by compare-and-swap. */
#define holdsRecord (record.owned && record.claim == me)

inline giveWay() {
    owner[me].step = GONE;
    if
    :: holdsRecord ->
        record.gen = (markerGen > record.gen -> markerGen : record.gen);
        record.claim = markerClaim;
        record.owned = false;
        record.unconfirmed = true
    :: else -> skip
    fi;
    printf("owner %d finds a later marker, and stops\n", me)
}

proctype supervisor(byte me) {
end:
    do
    :: d_step {
        claims == me - 1 && !(record.owned && alive(record.claim)) ->
        claims++;
        owner[me].step = CLAIMED;
        owner[me].gen = record.gen;
        owner[me].priorClaim = record.claim;
        record.unconfirmed = record.unconfirmed || afterFailover;
        owner[me].waits = record.unconfirmed;
        record.claim = me;
        record.owned = true;
        printf("owner %d claims the record\n", me)
    }
    :: d_step {
        owner[me].step == CLAIMED && others(notWriting) ->
        if
        :: markerGen > owner[me].gen -> giveWay()
        :: else ->
            owner[me].step = COMPARED;
            owner[me].waits = owner[me].waits || lostClaim || alwaysWaits;
#ifndef NO_STORED_DOUBT
            record.unconfirmed = record.unconfirmed || holdsRecord && owner[me].waits;
#endif
            printf("owner %d reads the marker; waits: %d\n", me, owner[me].waits)
        fi
    }
    :: d_step {
        owner[me].step == COMPARED ->
        owner[me].step = WRITING
    }
    :: d_step {
        owner[me].step == WRITING || owner[me].lateWrite ->
        writeMarker(owner[me].gen, me);
        owner[me].step = (owner[me].lateWrite -> GONE : WORKING);
        owner[me].lateWrite = false;
        printf("Nova stores the marker of owner %d\n", me)
    }
    :: d_step {
        owner[me].step == WORKING && superseded ->
        giveWay()
    }
    :: d_step { /* a late write has replaced its marker by an older one */
        owner[me].step == WORKING && !superseded && !readsBack && others(notWriting) ->
        owner[me].step = WRITING
    }
    :: d_step {
        owner[me].step == WORKING && !holdsRecord ->
        if
        :: record.gen < owner[me].gen || record.gen == owner[me].gen && !record.owned ->
            record.gen = owner[me].gen;
            record.claim = me;
            record.owned = true;
            record.unconfirmed = record.unconfirmed || owner[me].waits;
            printf("owner %d restores its claim in the record\n", me)
        :: else ->
            owner[me].step = GONE;
            printf("owner %d has lost the record, and stops\n", me)
        fi
    }
    :: d_step {
        owner[me].step == WORKING && !superseded && readsBack && holdsRecord && owner[me].waits && others(quiet) ->
        owner[me].waits = false;
        record.unconfirmed = false;
        printf("the window of owner %d closes\n", me)
    }
#ifdef SENT_BOUND
    :: d_step {
        owner[me].step == WORKING && holdsRecord && !record.isAnnounced ->
        record.isAnnounced = true;
        printf("owner %d announces its request in the record\n", me)
    }
#endif
    :: d_step { /* the snapshot on which the request rests has the marker too */
        maySend && hasAnnounced && !superseded && !owner[me].waits && !owner[me].inFlight && !evacuated ->
        owner[me].inFlight = true;
        printf("owner %d requests the evacuation\n", me)
    }
    :: d_step {
        owner[me].inFlight ->
        printf("Nova accepts the request of owner %d\n", me);
        require(!evacuated, "RESULT double_evacuation\n");
#ifdef WITNESS
        require(!(me == OWNERS && rolledBack && fencedAgain), "RESULT recovered\n");
#endif
        owner[me].inFlight = false;
        evacuated = true
    }
    :: d_step {
        alive(me) ->
        owner[me].lateWrite = owner[me].step == WRITING;
        owner[me].step = GONE;
        printf("owner %d dies\n", me)
    }
    :: d_step {
        owner[me].step == WORKING && !owner[me].inFlight ->
        owner[me].step = GONE;
        record.owned = record.owned && !holdsRecord;
        printf("owner %d releases its claim\n", me)
    }
    od
}

proctype cluster() {
end:
    do
    :: d_step {
        mayRollBack && !hasBackup ->
        copy(backup, record);
        hasBackup = true;
        printf("a partition keeps this state of the CIB\n")
    }
    :: d_step {
        hasBackup && !rolledBack ->
        copy(record, backup);
        rolledBack = true;
        printf("the CIB rolls back\n")
    }
    :: d_step {
        !fencedAgain ->
        fencedAgain = true;
        record.gen++;
        if
        :: hookWrites -> writeMarker(record.gen, record.claim)
        :: else -> skip
        fi;
        printf("the host is fenced again\n")
    }
    od
}

init {
    byte o;
    atomic {
        for (o : 1 .. OWNERS) {
            run supervisor(o)
        }
        run cluster()
    }
}
