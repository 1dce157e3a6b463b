// A gRPC client that is driven over standard input. ../../libraries.ts describes the lines.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	_ "google.golang.org/grpc/xds"
)

type text struct{}

func (text) Name() string                { return "proto" }
func (text) Marshal(any) ([]byte, error) { return nil, nil }
func (text) Unmarshal(data []byte, into any) error {
	*into.(*string) = string(data)
	return nil
}

func main() {
	channels := map[string]*grpc.ClientConn{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), "\t")
		channel := channels[words[0]]
		if channel == nil {
			var err error
			if channel, err = grpc.NewClient(words[0], grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
				log.Fatal(err)
			}
			channels[words[0]] = channel
		}
		count, _ := strconv.Atoi(words[2])
		outcomes := make([]string, count)
		ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(context.Background(), words[3:]...), 30*time.Second)
		var calls sync.WaitGroup
		for at := range outcomes {
			calls.Go(func() {
				if err := channel.Invoke(ctx, words[1], "", &outcomes[at], grpc.ForceCodec(text{})); err != nil {
					outcomes[at] = fmt.Sprintf("!%d %s", status.Code(err), strings.Join(strings.Fields(err.Error()), " "))
				}
			})
		}
		calls.Wait()
		cancel()
		fmt.Println(strings.Join(outcomes, "\t"))
	}
}
