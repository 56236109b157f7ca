package main

import (
	"fmt"
	"net/url"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/agent/daemon"
	"github.com/nova-evac/nova-evac/pkg/config"
)

// webhookParameters describe the receiver of events.
var webhookParameters = []string{"webhook", "webhook_secret_file"}

func testWebhookCommand() *cli.Command {
	flags := parameterFlags(webhookParameters...)
	for _, flag := range flags {
		flag.(*parameterFlag).parameter.WhenUnset = "the cluster's"
	}
	return &cli.Command{
		Name:  "test-webhook",
		Usage: "send a test event to the webhook, and show whether it was delivered",
		Description: "Sends the event 'test' once, to the webhook of the cluster's resource. " +
			"It is sent from this machine, so run this\n" +
			"on each controller. With --webhook, the resource is not read, and only --webhook-secret-file signs the " +
			"event.",
		Flags:  flags,
		Action: testWebhook,
	}
}

func testWebhook(c *cli.Context) error {
	if c.Args().Present() { // the argument may be a URL with a token
		return misuse("test-webhook: it takes no arguments; to name a receiver, use --webhook URL")
	}
	cfg, err := loadWebhook(c)
	if err != nil {
		return err
	}
	cfg.Nova.UserAgent = userAgent("shell")
	if err := daemon.WebhookReceiver(cfg).SendTest(c.Context, machine()); err != nil {
		return fmt.Errorf("test-webhook: the event was NOT delivered: %w", err)
	}
	signature := "unsigned"
	if cfg.WebhookSecretFile != "" {
		signature = "signed"
	}
	receiver, _ := url.Parse(cfg.Webhook) // cannot fail: the event was sent there
	fmt.Fprintf(c.App.Writer, "delivered: %s has accepted the %s test event from %s\n", receiver.Host, signature,
		machine())
	return nil
}

// loadWebhook is load for webhookParameters alone, so that the test needs no credentials for Nova.
func loadWebhook(c *cli.Context) (config.Config, error) {
	given := givenParameters(c)
	if !c.IsSet("webhook") {
		resource := clusterResource(c.Context)
		for _, name := range webhookParameters {
			if _, isGiven := given[name]; isGiven {
				continue
			}
			if err := resource.Unreadable[name]; err != nil {
				return config.Config{}, fmt.Errorf("test-webhook: read the cluster's %s: %w", name, err)
			}
			given[name] = resource.Parameters[name]
		}
	}
	cfg, _, err := config.Load(config.Sources{Given: given})
	switch {
	case err != nil:
		return cfg, misuse("test-webhook: %w", err)
	case cfg.Webhook == "":
		return cfg, misuse("test-webhook: no webhook is configured: set the parameter webhook of the nova-evacuate " +
			"resource, or try a receiver with --webhook URL")
	}
	return cfg, nil
}
