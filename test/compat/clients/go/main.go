// Calls a server with etcd's Go client and prints what it returns.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

const watches = 200

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: main ENDPOINT")
		os.Exit(2)
	}
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(endpoint string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	client, err := connect(endpoint, os.Getenv("LOGIN_USER"), os.Getenv("LOGIN_PASSWORD"))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, step := range []func(context.Context, *clientv3.Client) error{
		readAndWrite, transact, watch, keepAlive, cancelWatches, fail, logIn,
	} {
		if err := step(ctx, client); err != nil {
			return err
		}
	}
	return nil
}

func connect(endpoint, user, password string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, DialTimeout: 5 * time.Second, Username: user, Password: password,
	})
}

// logIn tries a forbidden key and a wrong password, and continues after its token became invalid.
func logIn(ctx context.Context, client *clientv3.Client) error {
	if client.Username == "" {
		return nil
	}
	_, err := client.Put(ctx, "other", "1")
	fmt.Println("forbidden key", err)
	_, err = connect(client.Endpoints()[0], client.Username, "wrong")
	fmt.Println("wrong password", err)
	if os.Getenv("ROOT_PASSWORD") == "" {
		return nil
	}
	root, err := connect(client.Endpoints()[0], "root", os.Getenv("ROOT_PASSWORD"))
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.UserChangePassword(ctx, client.Username, client.Password); err != nil {
		return err
	}
	_, err = client.Get(ctx, "go/a")
	return err
}

func readAndWrite(ctx context.Context, client *clientv3.Client) error {
	put, err := client.Put(ctx, "go/a", "1")
	if err != nil {
		return err
	}
	fmt.Println("put", put.Header.Revision)
	if _, err := client.Put(ctx, "go/b", "2"); err != nil {
		return err
	}
	got, err := client.Get(ctx, "go/", clientv3.WithPrefix())
	if err != nil {
		return err
	}
	for _, kv := range got.Kvs {
		fmt.Println("get", string(kv.Key), string(kv.Value), kv.Version, kv.CreateRevision, kv.ModRevision)
	}
	return nil
}

func transact(ctx context.Context, client *clientv3.Client) error {
	for _, expected := range []string{"1", "other"} {
		response, err := client.Txn(ctx).
			If(clientv3.Compare(clientv3.Value("go/a"), "=", expected)).
			Then(clientv3.OpPut("go/a", "3"), clientv3.OpGet("go/a")).
			Else(clientv3.OpGet("go/b")).
			Commit()
		if err != nil {
			return err
		}
		last := response.Responses[len(response.Responses)-1].GetResponseRange()
		fmt.Println("transaction", response.Succeeded, string(last.Kvs[0].Value))
	}
	return nil
}

func watch(ctx context.Context, client *clientv3.Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	events := client.Watch(ctx, "go/w", clientv3.WithPrefix(), clientv3.WithCreatedNotify(), clientv3.WithPrevKV())
	if created := <-events; !created.Created {
		return fmt.Errorf("the watch was not created: %w", created.Err())
	}
	if _, err := client.Put(ctx, "go/w", "1"); err != nil {
		return err
	}
	if _, err := client.Delete(ctx, "go/w"); err != nil {
		return err
	}
	for count := 0; count < 2; {
		response := <-events
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			previous := ""
			if event.PrevKv != nil {
				previous = string(event.PrevKv.Value)
			}
			fmt.Println("event", event.Type, string(event.Kv.Key), string(event.Kv.Value), previous, event.Kv.ModRevision)
			count++
		}
	}
	return nil
}

func keepAlive(ctx context.Context, client *clientv3.Client) error {
	lease, err := client.Grant(ctx, 60)
	if err != nil {
		return err
	}
	if _, err := client.Put(ctx, "go/l", "1", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	responses, err := client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return err
	}
	fmt.Println("keep-alive", (<-responses).TTL)
	once, err := client.KeepAliveOnce(ctx, lease.ID)
	if err != nil {
		return err
	}
	fmt.Println("keep-alive once", once.TTL)
	if _, err := client.Revoke(ctx, lease.ID); err != nil {
		return err
	}
	got, err := client.Get(ctx, "go/l")
	if err != nil {
		return err
	}
	fmt.Println("keys after revoke", got.Count)
	return nil
}

// Opens a stream for each watch, and cancels all of them.
func cancelWatches(ctx context.Context, client *clientv3.Client) error {
	var group sync.WaitGroup
	created := make(chan bool, watches)
	for i := range watches {
		group.Go(func() {
			// Watches whose contexts have the same metadata would share a stream.
			own, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ctx, "watch", strconv.Itoa(i)))
			defer cancel()
			response := <-client.Watch(own, "go/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
			created <- response.Created
		})
	}
	group.Wait()
	close(created)
	count := 0
	for ok := range created {
		if ok {
			count++
		}
	}
	got, err := client.Get(ctx, "go/a")
	if err != nil {
		return err
	}
	fmt.Println("canceled watches", count, string(got.Kvs[0].Value))
	return nil
}

func fail(ctx context.Context, client *clientv3.Client) error {
	_, err := client.Put(ctx, "go/a", "1", clientv3.WithLease(12345))
	fmt.Println("error", err)
	return nil
}
