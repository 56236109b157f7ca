"""A filter for Neutron's API that lets it activate one port binding at a time.

Nova 26 activates a migrating guest's binding from two threads, and expects 409 for the second.
Neutron 21.0 answers 500 if the two overlap, as they do on a busy machine, and Nova then puts the
instance in error.
"""
import threading


def filter_factory(_global_conf):
    lock = threading.Lock()

    def wrap(app):
        def serve(environ, start_response):
            if not environ['PATH_INFO'].endswith('/activate'):
                return app(environ, start_response)
            with lock:
                return app(environ, start_response)
        return serve
    return wrap
